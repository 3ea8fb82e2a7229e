package io.redislock.reactor.internal.thread;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.redislock.reactor.blockhound.BlockHoundSetup;
import io.redislock.reactor.internal.thread.OverflowQueue.Backlog;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.Disposable;
import reactor.test.scheduler.VirtualTimeScheduler;

/** A pool that tells computing from blocking. Its threads are real, but the test triggers each check. */
class ComputingPoolTest {

    private static final Duration INTERVAL = Duration.ofMillis(25);
    private static final int PROCESSORS = Runtime.getRuntime().availableProcessors();
    private static final ThreadProbe PREEMPTED = thread -> 0;
    private static final CompletableFuture<Void> INITIALIZER_GATE = new CompletableFuture<>();

    private final String name = UUID.randomUUID().toString();
    private final VirtualTimeScheduler timer = VirtualTimeScheduler.create();
    private final CompletableFuture<Void> end = new CompletableFuture<>();
    private final Set<Thread> inTask = ConcurrentHashMap.newKeySet();
    private final AtomicInteger wave = new AtomicInteger();
    private final AtomicInteger started = new AtomicInteger();
    private final AtomicLong loopNanos = new AtomicLong();
    private volatile ThreadProbe probe = PREEMPTED;
    private final GrowingThreadPool pool = new GrowingThreadPool(
            new OnDemandThreadScheduler(name, true, () -> false, null),
            timer, INTERVAL, () -> end.isDone() ? Duration.ZERO : Duration.ofHours(1),
            thread -> probe.cpuNanosIfInJava(thread));

    @AfterEach
    void endTheThreads() {
        end.complete(null);
        pool.wakeIdleThreads();
        Await.until("all have ended", () -> threads().isEmpty());
    }

    @Test
    void preemptedTasksGetOneThreadForEachProcessor() {
        startBatch();

        check(8);

        assertThat(threads()).hasSize(PROCESSORS);
        assertThat(pool.backlog()).isEqualTo(Backlog.COMPUTING);
    }

    @Test
    void withoutCpuTimesSlowTasksAreStuck() {
        probe = ThreadProbe.NONE;
        startBatch();

        check(1);

        assertThat(threads()).hasSizeGreaterThan(PROCESSORS);
        assertThat(pool.backlog()).isEqualTo(Backlog.MAY_BLOCK);
    }

    @Test
    void surplusThreadsSleepUntilTheOthersGetStuck() {
        probe = ThreadProbe.NONE;
        startBatch();
        check(1);
        int grown = threads().size();
        Await.until("each has a task", () -> started.get() == grown);
        probe = PREEMPTED;
        check(1);

        wave.incrementAndGet();

        Await.until("the surplus sleeps", () -> countAwakeThreads() == PROCESSORS);
        checkUntilRunning(grown);
    }

    @Test
    void aHandlerThatBlocksAmongComputingTasksIsRememberedForASecond() {
        CompletableFuture<Void> gate = new CompletableFuture<>();
        submit(1, gate::join);
        Await.until("it blocks", () -> inTask.stream().anyMatch(thread -> thread.getState() == Thread.State.WAITING));
        submit(100 * (PROCESSORS + 2), this::spinUntilNextWave);
        check(4);
        gate.complete(null);
        Await.until("it has returned", () -> started.get() == countAwakeThreads());

        for (int checks = 0; checks < 40; checks++) {
            assertThat(pool.backlog()).isEqualTo(Backlog.MAY_BLOCK);
            int before = started.get();
            wave.incrementAndGet();
            Await.until("new tasks have begun", () -> started.get() - before == countAwakeThreads());
            check(1);
        }

        assertThat(pool.backlog()).isEqualTo(Backlog.COMPUTING);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aLongSignalThatPassesTheBacklogStopsTheNextOnlyIfItBlocked(boolean blocks) {
        startBatch();
        EventLoopBudget loop = new EventLoopBudget(Runnable::run, loopNanos::get);
        deliverLongSignals(loop);
        Thread loopThread = Thread.currentThread();
        probe = thread -> blocks && thread == loopThread ? ThreadProbe.UNKNOWN : 0;
        AtomicInteger moved = new AtomicInteger();

        loop.deliver("first", () -> check(4), pool, signal -> moved.incrementAndGet());
        assertThat(moved).hasValue(0);
        loop.deliver("next", () -> { }, pool, signal -> moved.incrementAndGet());

        assertThat(moved).hasValue(blocks ? 1 : 0);
    }

    @Test
    void theOverflowPoolLetsRequestsPassARealBatch() {
        LibraryThreads library = new LibraryThreads(Duration.ofSeconds(1));
        end.thenRun(library.retainThreads()::dispose);
        for (int item = 0; item < 128 * PROCESSORS; item++) {
            computeUntilTheEnd(library);
        }
        CompletableFuture<Void> passed = new CompletableFuture<>();

        new Thread(() -> {
            deliverLongSignals(EventLoopBudget.getOrCreateForEventLoop(Runnable::run, loopNanos::get));
            Await.within(Await.PATIENCE, () -> {
                library.deliver("request", () -> passed.complete(null), moved -> { });
                deliverLongSignals(EventLoopBudget.ofCurrentThread());
                return passed.isDone();
            });
        }).start();

        assertThat(passed).succeedsWithin(Await.PATIENCE);
    }

    @Test
    void tasksThatWaitForAClassInitializerAllStart() {
        useTheJvmsProbe();
        end.thenRun(() -> INITIALIZER_GATE.complete(null));

        submit(PROCESSORS + 10, () -> new SlowToInitialize());

        checkUntilRunning(PROCESSORS + 10);
    }

    @Test
    void tasksThatWaitOnASocketAllStartAndDoNotCompute() throws IOException {
        useTheJvmsProbe();
        for (int task = 0; task < PROCESSORS + 10; task++) {
            ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
            end.thenRun(() -> catchThrowable(silent::close));
            submit(1, () -> catchThrowable(silent::accept));
        }

        checkUntilRunning(PROCESSORS + 10);

        Await.until("all are in native code",
                () -> inTask.stream().allMatch(thread -> probe.cpuNanosIfInJava(thread) == ThreadProbe.UNKNOWN));
        assertThat(probe.cpuNanosIfInJava(Thread.currentThread())).isPositive();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void twelveLossHandlersAndTwelveSignalsAllStartWhileTheJvmReportsNoCpuTime(boolean spinning) {
        LibraryThreads library = new LibraryThreads(Duration.ofSeconds(1));
        Disposable retained = library.retainThreads();
        Runnable handler = spinning ? this::spinUntilNextWave : () -> {
            started.incrementAndGet();
            BlockHoundSetup.blockOnPurpose(() -> end.thenApply(ended -> true).join());
        };
        ManagementFactory.getThreadMXBean().setThreadCpuTimeEnabled(false);
        try {
            for (int lock = 0; lock < 12; lock++) {
                library.offloadLossHandler(handler);
                library.runOnOtherThread(handler);
            }

            Await.until("all have started", () -> started.get() == 24);
        } finally {
            ManagementFactory.getThreadMXBean().setThreadCpuTimeEnabled(true);
            retained.dispose();
        }
    }

    private void computeUntilTheEnd(LibraryThreads library) {
        library.runOnOtherThread(() -> {
            if (LongStream.range(0, 100_000).noneMatch(step -> end.isDone())) {
                computeUntilTheEnd(library);
            }
        });
    }

    private void deliverLongSignals(EventLoopBudget loop) {
        for (int item = 0; item < 3; item++) {
            loop.deliver("item:" + item, () -> loopNanos.addAndGet(200_000_000), FixedBacklog.NO_BACKLOG,
                    Runnable::run);
        }
    }

    private void useTheJvmsProbe() {
        JvmThreadProbe jvm = new JvmThreadProbe();
        jvm.load();
        probe = jvm;
    }

    private void startBatch() {
        submit(100 * PROCESSORS, this::spinUntilNextWave);
        Await.until("the first has begun", () -> started.get() == 1);
        check(1);
        Await.until("each processor has a task", () -> started.get() == PROCESSORS);
    }

    private void submit(int tasks, Runnable work) {
        for (int task = 0; task < tasks; task++) {
            pool.execute(() -> {
                inTask.add(Thread.currentThread());
                work.run();
                inTask.remove(Thread.currentThread());
            });
        }
    }

    private void spinUntilNextWave() {
        int own = wave.get();
        started.incrementAndGet();
        while (wave.get() == own && !end.isDone()) {
            Thread.onSpinWait();
        }
    }

    private void check(int times) {
        timer.advanceTimeBy(INTERVAL.multipliedBy(times));
    }

    private void checkUntilRunning(int tasks) {
        Await.until(tasks + " tasks run", () -> {
            check(1);
            return inTask.size() >= tasks;
        });
    }

    private long countAwakeThreads() {
        return threads().stream().filter(thread -> thread.getState() != Thread.State.TIMED_WAITING).count();
    }

    private List<Thread> threads() {
        return Thread.getAllStackTraces().keySet().stream().filter(each -> each.getName().startsWith(name)).toList();
    }

    private static final class SlowToInitialize {
        static {
            INITIALIZER_GATE.join();
        }
    }
}
