package io.redislock.examples.quickstart;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Runs the manual's code for moving locks without downtime, beside an instance before the move and one after it. */
@Tag("slow")
class MovingLocksUseTest {

    private static final int CALLS_PER_INSTANCE = 20;

    enum Target { SAME_SERVER, OTHER_SERVER, REDLOCK_WITH_THE_OLD_SERVER }

    private final List<EmbeddedRedis> servers = Stream.generate(EmbeddedRedis::start).limit(3).toList();
    private final List<RedisClient> clients = servers.stream().map(server -> RedisClient.create(server.uri())).toList();
    private final List<ReactiveRedisLocks> opened = new ArrayList<>();
    private final AtomicInteger counter = new AtomicInteger();

    private final ReactiveRedisLocks oldLocks = open(Target.SAME_SERVER);
    private ReactiveRedisLocks newLocks;

    // snippet: moving-locks
    <T> Mono<T> withBothLocks(String key, LockOptions options, Mono<T> work) {
        return oldLocks.withLock(key, options, old -> newLocks.withLock("v2:" + key, options, lock -> work));
    }
    // end

    @AfterEach
    void close() {
        Flux.fromIterable(opened).flatMap(ReactiveRedisLocks::close).blockLast(Await.PATIENCE);
        clients.forEach(RedisClient::shutdown);
        servers.forEach(EmbeddedRedis::close);
    }

    @ParameterizedTest
    @EnumSource
    void bothLocksExcludeTheVersionBeforeAndTheVersionAfter(Target target) {
        newLocks = open(target);
        ReactiveRedisLocks before = open(Target.SAME_SERVER);
        ReactiveRedisLocks after = open(target);
        LockOptions patient = LockOptions.defaults().waitAtMost(Await.PATIENCE).commandTimeout(Await.PATIENCE);

        for (LockOptions options : List.of(patient, patient.reentrant().finishOnCancel())) {
            Mono<Integer> moving = withBothLocks("order", options, increment());
            assertNoLostUpdate(moving, before.withLock("order", options, lock -> increment()));
            assertNoLostUpdate(moving, after.withLock("v2:order", options, lock -> increment()));
        }
    }

    private void assertNoLostUpdate(Mono<Integer> one, Mono<Integer> other) {
        counter.set(0);
        Flux.range(0, CALLS_PER_INSTANCE).flatMap(call -> one.and(other)).blockLast(Await.PATIENCE);
        assertThat(counter).hasValue(2 * CALLS_PER_INSTANCE);
    }

    private Mono<Integer> increment() {
        return Mono.fromSupplier(counter::get).delayElement(Duration.ofMillis(2))
                .doOnNext(read -> counter.set(read + 1));
    }

    private ReactiveRedisLocks open(Target target) {
        ReactiveRedisLocks locks = switch (target) {
            case SAME_SERVER -> ReactiveRedisLocks.create(clients.get(0));
            case OTHER_SERVER -> ReactiveRedisLocks.create(clients.get(1));
            case REDLOCK_WITH_THE_OLD_SERVER -> ReactiveRedisLocks.redlock(clients);
        };
        opened.add(locks);
        return locks;
    }
}
