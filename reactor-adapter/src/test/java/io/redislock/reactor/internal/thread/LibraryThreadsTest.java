package io.redislock.reactor.internal.thread;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.blockhound.BlockHoundSetup;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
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
    private final CompletableFuture<Void> coreGate = new CompletableFuture<>();
    private Thread idle;

    @BeforeEach
    void addAThreadAndStopTheChecks() {
        CompletableFuture<Void> coreIsStuck = new CompletableFuture<>();
        threads.runOnOtherThread(() -> waitAt(coreGate, coreIsStuck));
        coreIsStuck.join();
        idle = CompletableFuture.supplyAsync(Thread::currentThread, threads::runOnOtherThread).join();
        CompletableFuture<Void> timerIsStuck = new CompletableFuture<>();
        threads.timer.schedule(() -> waitAt(gate, timerIsStuck));
        timerIsStuck.join();
        Await.until("the thread is idle", () -> idle.getState() == Thread.State.TIMED_WAITING);
    }

    @AfterEach
    void endTheThreads() {
        coreGate.complete(null);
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

    /** A turn alone would make each handoff of a shared key wait for an item to end. */
    @Test
    void aSignalDoesNotEvenWaitForATurnBesideABatch() {
        Caller job = new Caller(new Object());
        for (int item = 0; item < 128 * Runtime.getRuntime().availableProcessors(); item++) {
            threads.runOnOtherThread(() -> job, () -> { });
        }

        assertThat(threadOfASignalOnABusyLoop().thenApply(Thread::getName)).succeedsWithin(Await.PATIENCE)
                .isEqualTo("loop");
    }

    /** On a busy machine, the first two items of a page can use up the budget. */
    @Test
    void callersStillTakeTurnsWhenTheBudgetIsSpent() {
        List<String> order = new CopyOnWriteArrayList<>();
        Caller job = new Caller(new Object());
        Caller request = new Caller(new Object());

        CompletableFuture.runAsync(() -> {
            AtomicLong nanos = new AtomicLong();
            EventLoopBudget.getOrCreateForEventLoop(laterReset -> { }, nanos::get)
                    .tryRun("slow", () -> nanos.addAndGet(51_000_000));
            for (int item = 0; item < 10; item++) {
                threads.deliver("item", () -> order.add("item"), moved -> threads.runOnOtherThread(() -> job, moved));
            }
            threads.deliver("key", () -> order.add("request"), moved -> threads.runOnOtherThread(() -> request, moved));
        }, task -> new Thread(task, "loop").start()).join();
        coreGate.complete(null);

        Await.until("all have run", () -> order.size() == 11);
        assertThat(order.indexOf("request")).isLessThanOrEqualTo(2);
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

    private void waitAt(CompletableFuture<Void> closed, CompletableFuture<Void> arrived) {
        arrived.complete(null);
        BlockHoundSetup.blockOnPurpose(() -> closed.thenApply(open -> true).join());
    }
}
