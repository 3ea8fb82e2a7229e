package io.redislock.reactor.blockhound;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.operator.Steps;
import io.redislock.testsupport.Await;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.concurrent.locks.StampedLock;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.scheduler.NonBlocking;

/** A method reference leaves no frame of this class on the stack, whereas a lambda does. */
class ContendedLockTest {

    static Stream<Lock> locks() {
        return Stream.of(new ReentrantLock(), new ReentrantReadWriteLock().writeLock(),
                new StampedLock().asWriteLock());
    }

    @ParameterizedTest
    @MethodSource("locks")
    void lockThatTheLibraryRunsIntoIsReported(Lock lock) {
        Runnable throughTheJdk = new FutureTask<>(lock::lock, null);

        assertThat(reportsWhileHeld(lock, calledByTheLibrary(throughTheJdk))).isOne();
    }

    @ParameterizedTest
    @MethodSource("locks")
    void lockWithNoCallerOfOursIsAwaitedWithoutAReport(Lock lock) {
        assertThat(reportsWhileHeld(lock, lock::lock)).isZero();
        assertThat(lock.tryLock()).as("the other thread has got the lock").isFalse();
    }

    @ParameterizedTest
    @MethodSource("locks")
    void lockOfATestThatTheLibraryCallsIsNotReported(Lock lock) {
        assertThat(reportsWhileHeld(lock, calledByTheLibrary(() -> lock.lock()))).isZero();
    }

    @Test
    void waitForAConditionOfALockIsReportedWithNoCallerOfOurs() {
        Thread thread = startUntilParkedOrEnded(new FutureTask<>(new LinkedBlockingQueue<>()::take));
        thread.interrupt();

        assertThat(BlockHoundSetup.takeSeen()).hasSize(1);
    }

    private static Runnable calledByTheLibrary(Runnable task) {
        Steps steps = new Steps();
        steps.then(task);
        return steps::run;
    }

    private static int reportsWhileHeld(Lock lock, Runnable contender) {
        Thread thread;
        lock.lock();
        try {
            thread = startUntilParkedOrEnded(contender);
        } finally {
            lock.unlock();
        }
        Await.until("the thread has ended", () -> !thread.isAlive());
        return BlockHoundSetup.takeSeen().size();
    }

    private static Thread startUntilParkedOrEnded(Runnable task) {
        Thread thread = new NonBlockingThread(task);
        thread.start();
        Await.until("the thread is parked or has ended",
                () -> thread.getState() == Thread.State.WAITING || !thread.isAlive());
        return thread;
    }

    private static final class NonBlockingThread extends Thread implements NonBlocking {

        NonBlockingThread(Runnable task) {
            super(task);
        }
    }
}
