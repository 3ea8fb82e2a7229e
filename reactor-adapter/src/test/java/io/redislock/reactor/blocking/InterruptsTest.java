package io.redislock.reactor.blocking;

import static io.redislock.reactor.support.LocksFixture.PATIENT;
import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.redislock.LockLostException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.operator.MonoLosslessPublishOn;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** How the losses of {@link BlockingLocks} and the application share a thread's interrupt flag. */
class InterruptsTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onTheSharedServer();

    private final BlockingLocks blocking = BlockingLocks.of(REDIS.locks());
    private final String key = REDIS.freshKey();
    private final String other = REDIS.freshKey();
    private final Semaphore gate = new Semaphore(0);

    /** Its losses are announced before {@code lose} returns. */
    private final InMemoryLocks memory = new InMemoryLocks();
    private final BlockingLocks inMemory = BlockingLocks.of(memory);

    @AfterEach
    void noInterruptIsLeft() {
        assertThat(Thread.interrupted()).isFalse();
    }

    @Test
    void lossOfOneKeyInterruptsTheWorkAndKeepsItsException() {
        Caller<Boolean> caller = new Caller<>(() -> blocking.withLocks(List.of(key, other), all -> {
            gate.acquire();
            return true;
        }));
        Await.until("the work runs", gate::hasQueuedThreads);

        REDIS.redis().del(other);

        assertThat(caller.failure()).isInstanceOf(LockLostException.class).hasMessageContaining(other);
        assertThat(caller.failure().getSuppressed()).singleElement().isInstanceOf(InterruptedException.class);
        assertThat(caller.endedInterrupted).isFalse();
        Await.until("the other key is released", () -> !REDIS.exists(key));
    }

    @Test
    void revokedWorkKeepsItsCallAndItsKeyUntilItEnds() {
        Semaphore cleanup = new Semaphore(0);
        Caller<Throwable> caller = new Caller<>(() -> blocking.withLock(key, lock -> {
            Throwable ignored = catchThrowable(gate::acquire);
            cleanup.acquire();
            return ignored;
        }));
        Await.until("the work runs", gate::hasQueuedThreads);

        REDIS.locks().revoke(key).block(PATIENCE);

        Await.until("the work cleans up", cleanup::hasQueuedThreads);
        assertThat(caller.result).isNotDone();
        assertThat(REDIS.exists(key)).isTrue();
        cleanup.release();
        assertThat(caller.failure()).isInstanceOf(LockLostException.class).hasMessageContaining("revoked");
        Await.until("the key is released", () -> !REDIS.exists(key));
    }

    @Test
    void errorWinsOverTheLoss() {
        Error error = new OutOfMemoryError();

        assertThatThrownBy(() -> inMemory.runWithLock(key, lock -> {
            memory.lose(key);
            throw error;
        })).isSameAs(error);

        assertThat(error.getSuppressed()).singleElement().isInstanceOf(LockLostException.class);
    }

    @Test
    void lockThatIsLostOnItsWayStartsNoWork() {
        BlockingLocks late = Decorated.with(memory, lock -> lock.doOnNext(held -> memory.lose(key)));

        assertLost(() -> late.runWithLock(key, lock -> gate.release()));

        assertThat(gate.availablePermits()).isZero();
    }

    @Test
    void lossKeepsTheInterruptOfTheApplication() {
        assertLost(() -> inMemory.runWithLock(key, lock -> {
            Thread.currentThread().interrupt();
            memory.lose(key);
            gate.acquire();
        }));

        assertThat(Thread.interrupted()).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"inner, false", "inner outer, true", "outer inner, true"})
    void innerLossTakesBackOnlyItsOwnInterrupt(String lost, boolean outerLost) {
        AtomicBoolean outerInterrupted = new AtomicBoolean(!outerLost);

        Throwable failure = catchThrowable(() -> inMemory.runWithLock("outer", outer -> {
            assertLost(() -> inMemory.runWithLock("inner", inner -> {
                List.of(lost.split(" ")).forEach(memory::lose);
                gate.acquire();
            }));
            outerInterrupted.set(Thread.currentThread().isInterrupted());
        }));

        assertThat(outerInterrupted.get()).isEqualTo(outerLost);
        assertThat(failure instanceof LockLostException).isEqualTo(outerLost);
    }

    @Test
    void innerLossKeepsTheInterruptOfAnEnclosingCallable() {
        CompletableFuture<Boolean> interrupted = new CompletableFuture<>();

        memory.withLockCallable(key, outer -> {
            assertLost(() -> inMemory.runWithLock(other, inner -> List.of(other, key).forEach(memory::lose)));
            return interrupted.complete(Thread.currentThread().isInterrupted());
        }).onErrorComplete().subscribe();

        assertThat(interrupted).succeedsWithin(PATIENCE).isEqualTo(true);
    }

    @Test
    void interruptedWorkStillReleasesAndReturns() {
        blocking.runWithLock(key, lock -> Thread.currentThread().interrupt());

        assertThat(Thread.interrupted()).isTrue();
        assertThat(REDIS.exists(key)).isFalse();
    }

    @Test
    void interruptedThreadSendsNothing() {
        BlockingLocks watched = Decorated.with(memory, lock -> lock.doFirst(gate::release));
        Thread.currentThread().interrupt();

        assertThatThrownBy(() -> watched.withLock(key, lock -> 1)).hasCauseInstanceOf(InterruptedException.class);

        assertThat(Thread.interrupted()).isTrue();
        assertThat(gate.availablePermits()).isZero();
    }

    @Test
    void interruptEndsTheWaitAndKeepsTheFlag() {
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder);
        REDIS.put(key, "theirs", Duration.ofMinutes(10));
        Caller<Integer> caller = new Caller<>(() ->
                BlockingLocks.of(locks).withLock(key, PATIENT.waitAtMost(Duration.ofHours(1)), lock -> 1));
        Await.until("the call waits", () -> !locks.inUse().waiting().isEmpty());

        caller.thread.interrupt();

        assertThat(caller.failure()).hasCauseInstanceOf(InterruptedException.class);
        assertThat(caller.endedInterrupted).isTrue();
        Await.until("the wait is over", () -> locks.inUse().waiting().isEmpty());
    }

    @Test
    void interruptReleasesTheKeysThatAreHeldSoFar() {
        memory.makeBusy("b");
        Caller<Integer> caller = new Caller<>(() ->
                inMemory.withLocks(List.of("a", "b"), PATIENT.waitAtMost(Duration.ofHours(1)), all -> 1));
        Await.until("the first key is held", () -> !memory.holds().isEmpty());

        caller.thread.interrupt();

        assertThat(caller.failure()).hasCauseInstanceOf(InterruptedException.class);
        Await.until("it is released", () -> memory.query("a").blockOptional().isEmpty());
    }

    @Test
    void lockThatArrivesJustBeforeAnInterruptIsReleasedDespiteItsMinimumHold() {
        BlockingLocks racing = Decorated.with(memory,
                lock -> lock.doAfterTerminate(Thread.currentThread()::interrupt));

        assertThatThrownBy(() -> racing.withLock(key, PATIENT.holdAtLeast(Duration.ofMinutes(5)), lock -> 1))
                .hasCauseInstanceOf(InterruptedException.class);

        assertThat(Thread.interrupted()).isTrue();
        assertThat(memory.query(key).blockOptional()).isEmpty();
    }

    @Test
    void lockThatArrivesJustAfterAnInterruptIsReleasedDespiteItsMinimumHold() {
        CompletableFuture<Runnable> delivery = new CompletableFuture<>();
        BlockingLocks racing = Decorated.with(REDIS.locks(),
                lock -> new MonoLosslessPublishOn<>(lock, delivery::complete));
        Caller<Integer> caller =
                new Caller<>(() -> racing.withLock(key, PATIENT.holdAtLeast(Duration.ofMinutes(5)), lock -> 1));
        Await.until("the lock is granted", delivery::isDone);

        caller.thread.interrupt();
        assertThat(caller.failure()).hasCauseInstanceOf(InterruptedException.class);
        delivery.join().run();

        Await.until("the key is released", () -> !REDIS.exists(key));
    }

    private static void assertLost(ThrowingCallable call) {
        assertThatThrownBy(call).isInstanceOf(LockLostException.class);
    }
}
