package io.redislock.reactor.holding;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.SuspendableClock;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** A lease ends in an unusual way or at an awkward moment. From then on, no call may count on it. */
class EndedLeaseTest {

    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final LockOptions OPTIONS = LockOptions.defaults();

    private final VirtualLocks virtual = new VirtualLocks();
    private final SuspendableClock clock = new SuspendableClock();
    private final ReactiveRedisLocks locks = StoreLocks.on(virtual.store, clock, OPTIONS);

    @AfterEach
    void close() {
        locks.close().subscribe();
        virtual.close();
    }

    @Test
    void revokedHandleHoldsNothingAlthoughItsKeyRemains() {
        RedisLock lock = locks.acquire("key").block();

        assertThat(locks.revoke("key").toFuture()).isCompletedWithValue(true);

        assertThat(lock.isAcquired()).isFalse();
        assertThat(lock.remaining()).isZero();
        assertThat(virtual.store.value("key")).isPresent();
    }

    @Test
    void reentrantHandleThatHasLeftHoldsNothingAlthoughTheLeaseGoesOn() {
        locks.withLock("key", outer -> locks.withLock("key", OPTIONS.reentrant(), Mono::just).doOnNext(inner -> {
            assertThat(inner.isAcquired()).isFalse();
            assertThat(inner.remaining()).isZero();
            assertThat(outer.isAcquired()).isTrue();
        })).single().block();
    }

    @Test
    void releasedReadLockDoesNotBarItsWorkFromWriting() {
        Mono<Boolean> call = locks.withLock("key", OPTIONS.readLock(),
                read -> read.release().then(locks.withLock("key", write -> Mono.just(write.isAcquired()))));

        assertThat(call.toFuture()).isCompletedWithValue(true);
    }

    @Test
    void reentrantCallGetsNoNewLeaseAfterTheReleaseHasFoundALoss() {
        AtomicReference<Throwable> ofInner = new AtomicReference<>();

        locks.withLock("key", outer -> outer.release().doFirst(virtual.store::flush)
                        .then(locks.withLock("key", OPTIONS.reentrant(), Mono::just).doOnError(ofInner::set)))
                .onErrorComplete().subscribe();

        assertThat(ofInner.get()).isInstanceOf(LockLostException.class);
        assertThat(virtual.store.acquisitions()).isOne();
    }

    @Test
    void releaseThatIsAnsweredAfterItWasGivenUpLeavesTheNextHolderAlone() {
        RedisLock first = locks.acquire("key").block();
        virtual.store.faults(Fault.LATE);
        first.release().subscribe();
        virtual.pass(OPTIONS.expiry().multipliedBy(2));
        RedisLock next = locks.acquire("key").block();

        virtual.store.runLate();

        assertThat(next.isAcquired()).isTrue();
        assertThat(virtual.store.value("key")).contains(next.value());
    }

    @Test
    void readerLearnsOfALossThatTheReleaseOfAnotherHasFound() {
        RedisLock leaving = locks.acquire("key", OPTIONS.readLock()).block();
        RedisLock staying = locks.acquire("key", OPTIONS.readLock()).block();
        virtual.store.flush();
        virtual.store.latency(Duration.ofMillis(1));

        leaving.release().subscribe();
        virtual.pass(SECOND);

        assertThat(staying.loss()).contains(LockLoss.DELETED);
    }

    @Test
    void keyThatIsLostAfterTheWaitFailsACallForSeveral() {
        virtual.store.watching(true);
        virtual.store.latency(Duration.ofMillis(100));
        AtomicBoolean worked = new AtomicBoolean();
        CompletableFuture<Object> call = locks.withLocks(List.of("a", "b"), OPTIONS.noWait(),
                lock -> Mono.fromRunnable(() -> worked.set(true))).toFuture();
        virtual.store.faults(Fault.LATE);
        virtual.pass(Duration.ofMillis(100));

        virtual.store.delete("a");
        virtual.pass(Duration.ofMillis(500));
        virtual.store.runLate();
        virtual.pass(SECOND);

        assertThat(call).failsWithin(Duration.ZERO).withThrowableThat().havingCause()
                .isInstanceOf(LockUnavailableException.class).withMessageContaining("lost before all keys");
        assertThat(worked).isFalse();
        assertThat(virtual.store.value("b")).isEmpty();
    }

    @Test
    void blockingFunctionDoesNotStartAfterTheDeadline() {
        Queue<Runnable> tasks = new ArrayDeque<>();
        ReactiveRedisLocks scheduled =
                StoreLocks.on(virtual.store, clock, builder -> builder.scheduler(Schedulers.fromExecutor(tasks::add)));
        AtomicBoolean worked = new AtomicBoolean();
        CompletableFuture<Boolean> call = scheduled.withLockCallable("key", lock -> worked.getAndSet(true)).toFuture();

        clock.suspendFor(OPTIONS.expiry());
        while (!tasks.isEmpty()) {
            tasks.remove().run();
        }

        assertThat(call).failsWithin(Duration.ZERO).withThrowableThat().withCauseInstanceOf(LockLostException.class);
        assertThat(worked).isFalse();
        scheduled.close().subscribe();
    }

    @Test
    void lateTakeThatWasBusyLeavesAnEqualValueAlone() {
        virtual.store.put("key", "shared", null);
        virtual.store.faults(Fault.LATE);
        CompletableFuture<Boolean> taken = locks.take("key", "shared", OPTIONS.expiry()).toFuture();

        virtual.pass(OPTIONS.commandTimeout());
        virtual.store.runLate();

        assertThat(taken).isCompletedExceptionally();
        assertThat(virtual.store.value("key")).contains("shared");
    }
}
