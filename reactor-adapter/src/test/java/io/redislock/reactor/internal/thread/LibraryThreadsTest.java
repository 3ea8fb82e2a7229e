package io.redislock.reactor.internal.thread;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.blockhound.BlockHoundSetup;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;

/** The overflow pool has one stuck thread and one idle one, which no check wakes and no timeout ends. */
class LibraryThreadsTest {

    private final LibraryThreads threads = new LibraryThreads(Duration.ofHours(1));
    private final Disposable retained = threads.retainThreads();
    private final CompletableFuture<Void> gate = new CompletableFuture<>();
    private Thread idle;

    @BeforeEach
    void addAThreadAndStopTheChecks() {
        CompletableFuture<Void> coreIsStuck = new CompletableFuture<>();
        threads.runOnOtherThread(() -> waitAtGate(coreIsStuck));
        coreIsStuck.join();
        idle = CompletableFuture.supplyAsync(Thread::currentThread, threads::runOnOtherThread).join();
        CompletableFuture<Void> timerIsStuck = new CompletableFuture<>();
        threads.timer.schedule(() -> waitAtGate(timerIsStuck));
        timerIsStuck.join();
        Await.until("the thread is idle", () -> idle.getState() == Thread.State.TIMED_WAITING);
    }

    @AfterEach
    void endTheThreads() {
        gate.complete(null);
        retained.dispose();
    }

    @Test
    void aSignalThatMovesWakesTheIdleThread() {
        assertThat(threadOfASignalOnABusyLoop()).succeedsWithin(Await.PATIENCE).isSameAs(idle);
    }

    @Test
    void aSignalDoesNotQueueBehindABatch() {
        for (int item = 0; item < 128 * Runtime.getRuntime().availableProcessors(); item++) {
            threads.runOnOtherThread(() -> { });
        }

        assertThat(threadOfASignalOnABusyLoop().thenApply(Thread::getName)).succeedsWithin(Await.PATIENCE)
                .isEqualTo("loop");
    }

    @Test
    void theIdleThreadEndsWithTheLastLocks() {
        retained.dispose();

        Await.until("it has ended", () -> !idle.isAlive());
    }

    private CompletableFuture<Thread> threadOfASignalOnABusyLoop() {
        CompletableFuture<Thread> thread = new CompletableFuture<>();
        new Thread(() -> {
            AtomicLong nanos = new AtomicLong();
            EventLoopBudget.getOrCreateForEventLoop(Runnable::run, nanos::get);
            for (int item = 0; item < 8; item++) {
                threads.deliver("item:" + item, () -> nanos.addAndGet(20_000_000), stillQueued -> { });
            }
            threads.deliver("request", () -> thread.complete(Thread.currentThread()), threads::runOnOtherThread);
        }, "loop").start();
        return thread;
    }

    private void waitAtGate(CompletableFuture<Void> arrived) {
        arrived.complete(null);
        BlockHoundSetup.blockOnPurpose(() -> gate.thenApply(open -> true).join());
    }
}
