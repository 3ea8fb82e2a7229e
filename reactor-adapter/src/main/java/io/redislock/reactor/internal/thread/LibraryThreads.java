package io.redislock.reactor.internal.thread;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * The library's own threads, shared by all locks in the process. Reactor's shared schedulers are not used, because any
 * application code can keep them busy. A timer could then fire late, and work would go on running after its lock has
 * expired.
 *
 * <pre>
 *   redislock-timer         runs renewals, retries and timeouts
 *   redislock-timer-expiry  detects expired locks, and passes the handlers of any lost lock to redislock-loss
 *   redislock-loss          handles a lost lock: cancels the work, and calls listeners and subscribers of lost()
 *   redislock-signal        delivers a timer's results, such as timeout errors, so that timers run no application code
 *   redislock-overflow      delivers results to the application when an event loop has no time left for them
 *   redislock-connect       runs the steps of connecting that may block
 *   redislock-log           writes log lines
 * </pre>
 *
 * <p>Expiry has its own timer, because {@code redislock-timer} can fall seconds behind when thousands of calls time out
 * at once.
 *
 * <p>Each thread starts on first use. Once all instances of {@code ReactiveRedisLocks} are closed, each thread ends as
 * soon as it has no task left.
 */
public final class LibraryThreads implements InlineOrOffloadExecutor {

    /**
     * How often the pool that runs the handlers of a lost lock checks whether it needs more threads.
     *
     * <p>The interval is short because the handlers should start before another process can take the lock. The library
     * declares an expiring lock lost only just before Redis frees it: 12 ms before, for a one-second lease.
     */
    private static final Duration LOSS_POOL_CHECK_INTERVAL = Duration.ofMillis(2);
    /**
     * How often the thread pools {@code redislock-signal}, {@code redislock-overflow} and {@code redislock-connect}
     * check whether their threads are stuck, so that more are needed. The interval spans several time slices of the
     * operating system, so a thread that is merely waiting for a processor does not look stuck.
     */
    private static final Duration POOL_CHECK_INTERVAL = Duration.ofMillis(25);
    private static final Duration LOG_FLUSH_TIMEOUT = Duration.ofSeconds(1);

    public static final LibraryThreads INSTANCE = new LibraryThreads();

    public final OnDemandThreadScheduler timer = new OnDemandThreadScheduler("redislock-timer", false,
            this::isRetained);
    public final OnDemandThreadScheduler expiryTimer = new OnDemandThreadScheduler("redislock-timer-expiry", false,
            this::isRetained);
    private final AtomicInteger retainCount = new AtomicInteger();
    private final OnDemandThreadScheduler lossThread = new OnDemandThreadScheduler("redislock-loss", false,
            this::isRetained);
    private final OnDemandThreadScheduler signalThread = new OnDemandThreadScheduler("redislock-signal", false,
            this::isRetained);
    /**
     * The thread that calls the application's subscribers in place of a Lettuce event loop that is overloaded. Reactor
     * allows {@code block()} on Lettuce's event loops, so this thread allows it too. Otherwise a subscriber that calls
     * {@code block()} would normally succeed, but would throw under heavy load.
     */
    private final OnDemandThreadScheduler overflowThread = new OnDemandThreadScheduler("redislock-overflow", true,
            this::isRetained);
    private final OnDemandThreadScheduler connectThread = new OnDemandThreadScheduler("redislock-connect", true,
            this::isRetained);
    private final GrowingThreadPool lossPool = new GrowingThreadPool(lossThread, expiryTimer, LOSS_POOL_CHECK_INTERVAL);
    private final GrowingThreadPool signalPool = new GrowingThreadPool(signalThread, timer, POOL_CHECK_INTERVAL);
    private final GrowingThreadPool overflowPool = new GrowingThreadPool(overflowThread, timer, POOL_CHECK_INTERVAL);
    private final Scheduler connectScheduler =
            Schedulers.fromExecutor(new GrowingThreadPool(connectThread, timer, POOL_CHECK_INTERVAL));

    private LibraryThreads() {
    }

    /** Returns the scheduler for the library's own short tasks that may block, such as the steps of connecting. */
    public static Scheduler internalBlockingTaskScheduler() {
        return INSTANCE.connectScheduler;
    }

    @Override
    public boolean tryRunOnCurrentThread(String key, Runnable code) {
        return !isOnTimerThread() && ApplicationCodeLoopTimeBudget.tryRunWithinBudget(key, code);
    }

    @Override
    public boolean isOnTimerThread() {
        return timer.isCurrentThread() || expiryTimer.isCurrentThread();
    }

    @Override
    public void runOnOtherThread(Runnable code) {
        (isOnTimerThread() ? signalPool : overflowPool).execute(code);
    }

    @Override
    public void offloadLossHandler(Runnable handler) {
        lossPool.execute(handler);
    }

    @Override
    public Mono<Void> awaitQueuedLogLines() {
        Mono<Void> written = Mono.create(sink -> AsyncLogger.runWhenFlushed(() -> overflowPool.execute(sink::success)));
        return Mono.defer(() -> AsyncLogger.isFlushed() ? Mono.empty()
                : written.timeout(LOG_FLUSH_TIMEOUT, Mono.empty(), timer));
    }

    @Override
    public Disposable retainThreads() {
        retainCount.incrementAndGet();
        Disposable.Swap once = Disposables.swap();
        once.replace(() -> {
            retainCount.decrementAndGet();
            List.of(timer, expiryTimer, lossThread, signalThread, overflowThread, connectThread)
                    .forEach(OnDemandThreadScheduler::stopThreadIfUnused);
        });
        return once;
    }

    private boolean isRetained() {
        return retainCount.get() > 0;
    }
}
