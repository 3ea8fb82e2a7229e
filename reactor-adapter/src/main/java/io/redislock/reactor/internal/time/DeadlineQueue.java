package io.redislock.reactor.internal.time;

import java.time.Duration;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.scheduler.Scheduler;

/**
 * Deadlines in the order in which they are due, and one task for the first of them. The task is not moved when its
 * deadline is cancelled: it is set again when it runs, which is at most once in the usual time of its kind.
 */
final class DeadlineQueue implements Runnable {

    /** After this many steps from the end of the queue a deadline is scheduled on its own. */
    private static final int MOST_STEPS = 64;

    /** In a surge, a hundred thousand timeouts can be due at once, and the renewals need the same thread. */
    private static final int MOST_DEADLINES_PER_TASK = 256;

    /** One of Reactor's tasks that is this late was dropped, or its thread is blocked and another may be free. */
    private static final long OVERDUE_NANOS = Duration.ofMillis(500).toNanos();

    private final TimeSource time;
    private final Consumer<DeadlineQueue> onEnd;
    /** Closes the list to a ring: it stands before the first deadline and after the last, and is never due. */
    private final Deadline ends = new Deadline() {
        @Override
        protected void due() {
        }
    };
    private Disposable task = Disposables.disposed();
    private long taskNanos;
    private @Nullable Scheduler taskRunsOn;
    private boolean closing;
    private boolean gone;

    DeadlineQueue(TimeSource time, Consumer<DeadlineQueue> onEnd) {
        this.time = time;
        this.onEnd = onEnd;
    }

    /** Returns false when the deadline does not fit in here. */
    synchronized boolean add(Deadline deadline, long nowNanos, long dueNanos) {
        if (gone) {
            return false;
        }
        Deadline previous = ends.before;
        for (int steps = 0; previous != ends && previous.dueNanos - dueNanos > 0; steps++) {
            if (steps == MOST_STEPS) {
                return false;
            }
            previous = previous.before;
        }
        deadline.dueNanos = dueNanos;
        deadline.queue = this;
        link(deadline, previous.after);
        link(previous, deadline);
        if (hasNoTask(nowNanos) || previous == ends && dueNanos - taskNanos < 0) {
            arm(ends.after.dueNanos);
        }
        return true;
    }

    /**
     * Reactor's schedulers can be replaced, mostly in tests. Tasks of the old ones then never run. The library's own
     * timers drop none, and a new task would only go to the end of a backlog.
     */
    private boolean hasNoTask(long nowNanos) {
        return taskRunsOn != time.timerScheduler() || !(time instanceof SystemTimeSource)
                && nowNanos - taskNanos > OVERDUE_NANOS;
    }

    synchronized void remove(Deadline deadline) {
        if (deadline.queue == this) {
            link(deadline.before, deadline.after);
            link(deadline, deadline);
            deadline.queue = null;
            if (closing) {
                close();
            }
        }
    }

    private static void link(Deadline earlier, Deadline later) {
        earlier.after = later;
        later.before = earlier;
    }

    /** Whether the queue has ended: a new one must be used. */
    synchronized boolean isGone() {
        return gone;
    }

    /** What falls due meanwhile waits for another task, or a stream of timeouts would hold up the renewals. */
    @Override
    public void run() {
        long startNanos = time.nanoTime();
        for (int fired = 0; fired < MOST_DEADLINES_PER_TASK; fired++) {
            Deadline due = nextDue(startNanos);
            if (due == null) {
                return;
            }
            try {
                due.due();
            } catch (Throwable thrown) {
                arm(time.nanoTime()); // an exception of one deadline does not keep the others from firing
                throw thrown;
            }
        }
        arm(time.nanoTime()); // behind the other tasks that are due
    }

    /** Ends the task as soon as no deadline is set. */
    synchronized void close() {
        closing = true;
        if (ends.after == ends) {
            end();
            task.dispose();
        }
    }

    private void end() {
        gone = true;
        onEnd.accept(this);
    }

    private synchronized @Nullable Deadline nextDue(long byNanos) {
        Deadline head = ends.after;
        if (head == ends) {
            end();
            return null;
        }
        if (head.dueNanos - byNanos > 0) {
            arm(head.dueNanos);
            return null;
        }
        remove(head);
        return head;
    }

    private synchronized void arm(long dueNanos) {
        task.dispose();
        taskNanos = dueNanos;
        long in = Math.max(0, dueNanos - time.nanoTime());
        taskRunsOn = time.timerScheduler();
        task = new NonInterruptingTimerTask(taskRunsOn, this, Duration.ofNanos(in));
    }
}
