package io.redislock.examples.pipelines;

import java.time.Duration;
import java.util.function.Function;

import io.lettuce.core.SetArgs;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import reactor.core.publisher.Mono;

/**
 * A cache whose entries are dear to build: when one is missing, one caller of all processes builds it, and the others
 * wait and read what it built.
 *
 * <pre>
 *   process A   cache: none -- lock ------ cache: none -- builds, writes -- releases
 *   process B   cache: none -- busy ............................................ lock -- cache: there
 * </pre>
 *
 * <p>The callers of one process share a flight, and with it one lock. The lock saves work here, it does not guard
 * anything: should one be lost, two build the same, and the cache has the later one.
 *
 * <p>Deleting an entry does not stop a running build. If the source can change during one, put its version into the ID.
 */
final class CachedReport {

    /**
     * Who builds may take a minute; who dies while building is noticed after five seconds, which is less than the
     * others wait, so one of them builds.
     */
    static final LockOptions PATIENT = LockOptions.defaults()
            .name("report")
            .expiry(Duration.ofSeconds(5))
            .autoRenew(Duration.ofMinutes(1))
            .waitAtMost(Duration.ofSeconds(50));

    private static final Duration FRESH_FOR = Duration.ofMinutes(10);

    private final ReactiveRedisLocks locks;
    private final LockOptions options;
    private final RedisReactiveCommands<String, String> redis;
    private final Function<String, Mono<String>> builder;

    CachedReport(ReactiveRedisLocks locks, LockOptions options, RedisReactiveCommands<String, String> redis,
            Function<String, Mono<String>> builder) {
        this.locks = locks;
        this.options = options;
        this.redis = redis;
        this.builder = builder;
    }

    /**
     * Emits the report. Who waits in vain looks once more, and then fails with {@link LockNotAcquiredException}: a
     * caller may answer "try again in {@code holderRemaining()}", or show an older report if it has one. Building it
     * here after all is what the lock is there to prevent. When the builder fails, all callers of its process get the
     * error, and the next process builds.
     */
    Mono<String> get(String id) {
        return locks.singleFlight("rebuild:" + id, options, Mono.defer(() -> redis.get("report:" + id)),
                lock -> build(id));
    }

    private Mono<String> build(String id) {
        return Mono.defer(() -> builder.apply(id))
                .flatMap(report -> redis.set("report:" + id, report, SetArgs.Builder.ex(FRESH_FOR))
                        .thenReturn(report));
    }
}
