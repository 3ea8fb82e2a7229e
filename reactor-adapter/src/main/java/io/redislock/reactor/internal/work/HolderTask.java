package io.redislock.reactor.internal.work;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.time.RateLimit;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * A task that holds a lock while it waits for a thread, perhaps behind tasks that wait for that lock. It may stand in
 * two queues; one compare-and-set decides where it runs. Disposing withdraws it unless it has started.
 */
final class HolderTask implements Disposable {

    /** Far longer than a free thread needs to start a task, and short beside the wait for a lock. */
    private static final Duration PROMPTLY = Duration.ofMillis(50);
    /** Waits are counted in checks, not by the clock, so that a pause of the whole JVM counts as one at most. */
    private static final Duration CHECK = Duration.ofMillis(500);
    private static final int CHECKS_IF_STUCK = 2;
    private static final int CHECKS_IF_MOVING = 10;
    /** Shared, so that the many tasks that start in time do not each wake the timer thread. */
    private static final Deadlines IN_REAL_TIME = new Deadlines(Time.SYSTEM);

    private final Deadlines deadlines;
    private final String key;
    private final Runnable task;
    private final AtomicBoolean settled = new AtomicBoolean();
    private final Disposable.Swap timer = Disposables.swap();
    private final Disposable.Swap onScheduler = Disposables.swap();
    private final Disposable.Swap onSpare = Disposables.swap();
    private volatile @Nullable Backlog backlog;

    HolderTask(Time time, String key, Runnable task) {
        this.deadlines = time == Time.SYSTEM ? IN_REAL_TIME : new Deadlines(time);
        this.key = key;
        this.task = task;
    }

    /**
     * Runs on this scheduler and nowhere else, with a warning if that takes long.
     *
     * @throws RejectedExecutionException if the scheduler does
     */
    HolderTask on(Scheduler scheduler) {
        onScheduler.replace(scheduler.schedule(() -> run(onSpare)));
        watch(scheduler);
        return this;
    }

    /** Runs on {@code boundedElastic()}, or on a spare thread if that refuses or does not start it promptly. */
    HolderTask onBoundedElasticOr(SpareThreads spare) {
        Runnable inContext = SpareThreads.inContext(() -> run(onScheduler)); // the timer thread has no context to give
        Runnable fallBack = () -> {
            onSpare.replace(spare.add(inContext));
            watch(spare);
        };
        try {
            onScheduler.replace(Schedulers.boundedElastic().schedule(() -> run(onSpare)));
        } catch (RejectedExecutionException fullOrDisposed) {
            fallBack.run();
            return this;
        }
        after(PROMPTLY, fallBack);
        return this;
    }

    /** Must not dispose its own scheduled task: {@code boundedElastic} would then consider this thread idle. */
    private void run(Disposable inOtherQueue) {
        if (!settle(inOtherQueue)) {
            return;
        }
        Backlog waitedIn = backlog;
        if (waitedIn != null) {
            waitedIn.starts.incrementAndGet();
        }
        task.run();
    }

    @Override
    public void dispose() {
        if (settle(onScheduler)) {
            onSpare.dispose();
        }
    }

    private boolean settle(Disposable unused) {
        if (!settled.compareAndSet(false, true)) {
            return false;
        }
        timer.dispose();
        unused.dispose();
        return true;
    }

    private void watch(Scheduler scheduler) {
        if (!settled.get()) {
            Backlog waitingIn = Backlog.of(scheduler);
            backlog = waitingIn;
            checkLater(scheduler, waitingIn, 1, 1);
        }
    }

    /** A burst whose queue keeps moving is healthy, and gets more time than a queue that stands still. */
    private void checkLater(Scheduler scheduler, Backlog waitingIn, int check, int sinceMoved) {
        int starts = waitingIn.starts.get();
        after(CHECK, () -> {
            int stuck = waitingIn.starts.get() == starts ? sinceMoved : 0;
            if (stuck == CHECKS_IF_STUCK || check == CHECKS_IF_MOVING) {
                waitingIn.warn(scheduler, key, CHECK.multipliedBy(check));
            } else {
                checkLater(scheduler, waitingIn, check + 1, stuck + 1);
            }
        });
    }

    private void after(Duration delay, Runnable step) {
        if (settled.get()) {
            return;
        }
        Deadline deadline = new Deadline() {
            @Override
            protected void due() {
                if (!settled.get()) {
                    step.run();
                }
            }
        };
        deadlines.set(deadline, delay);
        timer.replace(deadline::unset);
    }

    /** The holders that wait for one scheduler: whether their queue moves, and when it was reported. */
    private static final class Backlog {

        private static final Log LOG = Log.of("io.redislock.reactor.RedisLock");
        private static final Map<Scheduler, Backlog> ALL = new WeakHashMap<>();

        private final AtomicInteger starts = new AtomicInteger();
        private final RateLimit warnings = new RateLimit(Time.SYSTEM, Duration.ofSeconds(10), 1);

        static Backlog of(Scheduler scheduler) {
            synchronized (ALL) {
                return ALL.computeIfAbsent(scheduler, absent -> new Backlog());
            }
        }

        void warn(Scheduler scheduler, String key, Duration waited) {
            if (warnings.allows("backlog")) {
                LOG.warn("A call on the lock {} has waited {} ms for a thread, and keeps what it has acquired. {}",
                        WireText.shown(key), waited.toMillis(), remedy(scheduler));
            }
        }

        private static String remedy(Scheduler scheduler) {
            return scheduler instanceof SpareThreads
                    ? "All spare threads (" + ThreadKind.LIMIT + " or more) are busy. Limit the number of concurrent "
                            + "withLockCallable calls, for example with the concurrency argument of flatMap"
                    : "The configured scheduler " + scheduler + " is busy, and its tasks may be waiting for this very "
                            + "lock. Give it more threads, or configure none (Builder.scheduler, "
                            + "redislock.blocking-work) and use withLockCallable, which then falls back to spare "
                            + "threads";
        }
    }
}
