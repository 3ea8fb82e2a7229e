package io.redislock.reactor.internal.time;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedList;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Scheduler;

/**
 * Runs tasks in order on one thread, and adds threads while tasks queue. Any task may be slow or block.
 *
 * <p>A fixed pool would let a few blocked tasks stop all others. A cached pool would answer a burst of short tasks with
 * hundreds of busy threads, which starve the event loops. So the queue is checked at intervals, and gets one thread for
 * each processor, and two more for each thread that is held up. An added thread ends when the queue is empty.
 */
final class GrowingPool implements Executor {

    /** With this many blocked, further tasks wait. */
    private static final int MOST_THREADS = 256;
    /** Those that seem to compute. More of them would starve the event loops. */
    private static final int MOST_RUNNING = 32;
    private static final int PROCESSORS = Runtime.getRuntime().availableProcessors();

    private final OwnThread resident;
    private final Scheduler timer;
    private final Duration interval;

    /** This field and the following ones are guarded by this object's monitor. */
    private final Queue<Runnable> queue = new LinkedList<>();
    private final Set<Runner> runners = new HashSet<>();
    private @Nullable Runner onResident;
    private boolean checking;
    private long added;

    GrowingPool(OwnThread resident, Scheduler timer, Duration interval) {
        this.resident = resident;
        this.timer = timer;
        this.interval = interval;
    }

    @Override
    public synchronized void execute(Runnable task) {
        queue.add(task);
        if (onResident == null) {
            onResident = new Runner();
            runners.add(onResident);
            resident.schedule(onResident);
        } else if (!checking) {
            checkLater();
        }
    }

    private void checkLater() {
        checking = true;
        timer.schedule(() -> grow().forEach(Thread::start), interval.toNanos(), TimeUnit.NANOSECONDS);
    }

    /** Returns the threads to start, which takes too long to do under the monitor. */
    private synchronized List<Thread> grow() {
        if (queue.isEmpty()) {
            checking = false;
            return List.of();
        }
        checkLater();
        int waiting = 0;
        int running = 0;
        for (Runner runner : runners) {
            Thread.State state = runner.heldUpIn();
            if (state == Thread.State.RUNNABLE) {
                running++;
            } else if (state != null) {
                waiting++;
            }
        }
        int wanted = PROCESSORS + 2 * waiting + Math.min(2 * running, MOST_RUNNING);
        List<Thread> threads = new ArrayList<>();
        while (runners.size() < Math.min(wanted, MOST_THREADS) && threads.size() < queue.size()) {
            Runner runner = new Runner();
            runners.add(runner);
            threads.add(resident.newThread("-" + ++added, runner));
        }
        return threads;
    }

    private synchronized @Nullable Runnable next(Runner runner) {
        Runnable task = queue.poll();
        runner.thread = Thread.currentThread();
        runner.checked = false;
        if (task == null) {
            runners.remove(runner);
            onResident = onResident == runner ? null : onResident;
        }
        return task;
    }

    private final class Runner implements Runnable {

        private @Nullable Thread thread;
        /** Whether its present task was running at the last check. */
        private boolean checked;

        @Override
        public void run() {
            for (Runnable task = next(this); task != null; task = next(this)) {
                OwnThread.run(task);
                Thread.interrupted(); // a task may have left it set
            }
        }

        /**
         * The state of its thread; {@code null} unless it is held up. One that reads a socket counts as runnable, so
         * only the length of its task gives it away.
         */
        Thread.@Nullable State heldUpIn() {
            if (thread == null) {
                return null;
            }
            boolean sameTask = checked;
            checked = true;
            Thread.State state = thread.getState();
            return sameTask || state == Thread.State.WAITING || state == Thread.State.TIMED_WAITING ? state : null;
        }
    }
}
