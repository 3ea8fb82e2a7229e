package io.redislock.reactor.threads;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** Blocking functions that occupy every thread of their scheduler, and then wait for further calls. */
@Tag("slow")
@Tag("versions")
class NestedBlockingTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onTheSharedServer();

    private static final LockOptions JOIN = LocksFixture.PATIENT.reentrant();
    private static final int POOL = Schedulers.DEFAULT_BOUNDED_ELASTIC_SIZE;

    enum Nested {
        JOINED((locks, outer) -> locks.withLockCallable(outer.key(), JOIN, RedisLock::key)),
        TWO_LEVELS((locks, outer) -> locks.withLockCallable(REDIS.freshKey(),
                middle -> JOINED.call.apply(locks, outer).block())),
        IN_SEQUENCE((locks, outer) -> locks.withLockCallable(REDIS.freshKey(), RedisLock::key).repeat(2).last()),
        PUBLISHER((locks, outer) -> locks.withLocks(List.of(outer.key(), REDIS.freshKey()), JOIN,
                held -> Mono.delay(Duration.ofMillis(1)).then(JOINED.call.apply(locks, outer)))),
        COMMANDS((locks, outer) -> outer.extend(PATIENCE).then(locks.query(outer.key()))
                .then(locks.take(outer.key(), "v", PATIENCE)).then(locks.extend(outer.key(), "v", PATIENCE))
                .then(locks.release(outer.key(), "v")));

        final BiFunction<ReactiveRedisLocks, RedisLock, Mono<?>> call;

        Nested(BiFunction<ReactiveRedisLocks, RedisLock, Mono<?>> call) {
            this.call = call;
        }
    }

    @ParameterizedTest
    @EnumSource
    void allFinishOnTheDefaultScheduler(Nested nested) {
        Flux<Object> calls = Flux.range(0, 3 * POOL).flatMap(i -> REDIS.locks().withLockCallable(REDIS.freshKey(),
                outer -> nested.call.apply(REDIS.locks(), outer).block()), 3 * POOL);

        assertThat(calls.count().block(PATIENCE)).isEqualTo(3 * POOL);
    }

    @ParameterizedTest
    @EnumSource
    void finishesOnTheOnlyThreadOfAConfiguredScheduler(Nested nested) {
        onThreads(1, locks -> assertThat(locks.withLockCallable(REDIS.freshKey(),
                outer -> nested.call.apply(locks, outer).block()).block(PATIENCE)).isNotNull());
    }

    @Test
    void nestedFunctionsAreAsConcurrentAsTheirCallers() {
        int callers = POOL + 5;
        CyclicBarrier all = new CyclicBarrier(callers);

        onThreads(callers, locks -> assertThat(Flux.range(0, callers).flatMap(i -> locks.withLockCallable(
                REDIS.freshKey(), outer -> locks.withLockCallable(outer.key(), JOIN, inner -> all.await()).block()),
                callers).count().block(PATIENCE)).isEqualTo(callers));
    }

    @Test
    void drainLetsALeadersBatchFinish() {
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder.drainTimeout(Duration.ofHours(1)));
        String key = REDIS.freshKey();
        Semaphore gate = new Semaphore(0);
        CompletableFuture<List<Boolean>> batches = locks.whileLeader(key, term ->
                locks.withLockCallable(key, JOIN, batch -> {
                    gate.acquire();
                    return locks.withLockCallable(REDIS.freshKey(), inner -> batch.isAcquired()).block();
                }).repeat()).collectList().toFuture();
        Await.until("the batch runs", gate::hasQueuedThreads);

        CompletableFuture<Void> closed = locks.close().toFuture();
        gate.release();

        assertThat(batches).succeedsWithin(PATIENCE).isEqualTo(List.of(true));
        assertThat(closed).succeedsWithin(PATIENCE);
        assertThat(REDIS.exists(key)).isFalse();
    }

    private static void onThreads(int threads, Consumer<ReactiveRedisLocks> test) {
        Scheduler own = Schedulers.fromExecutorService(Executors.newFixedThreadPool(threads));
        try {
            test.accept(REDIS.locks(builder -> builder.scheduler(own)));
        } finally {
            own.dispose();
        }
    }
}
