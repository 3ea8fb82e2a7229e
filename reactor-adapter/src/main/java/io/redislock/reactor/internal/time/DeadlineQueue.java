package io.redislock.reactor.internal.time;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.scheduler.Scheduler;

/**
 * Deadlines in the order in which they are due, and one task for the first of them. The task is not moved when its
 * deadline is cancelled: it is set again when it runs, which is at most once in the usual time of its kind.
 */
final class DeadlineQueue implements Runnable {

    /** After this many steps from the end of the queue a deadline is scheduled on its own. */
    private static final int MOST_STEPS = 64;

    /** One of Reactor's tasks that is this late was dropped, or its thread is blocked and another may be free. */
    private static final long OVERDUE_NANOS = Duration.ofMillis(500).toNanos();

    private final Deadlines deadlines;
    private final Duration kind;
    private @Nullable Deadline first;
    private @Nullable Deadline last;
    private @Nullable Disposable task;
    private long taskNanos;
    private @Nullable Scheduler taskRunsOn;
    private boolean gone;

    DeadlineQueue(Deadlines deadlines, Duration kind) {
        this.deadlines = deadlines;
        this.kind = kind;
    }

    /** Returns false when the deadline does not fit in here. */
    synchronized boolean add(Deadline deadline, long nowNanos, long dueNanos) {
        if (gone) {
            return false;
        }
        Deadline previous = last;
        for (int steps = 0; previous != null && previous.dueNanos - dueNanos > 0; steps++) {
            if (steps == MOST_STEPS) {
                return false;
            }
            previous = previous.before;
        }
        deadline.dueNanos = dueNanos;
        deadline.queue = this;
        deadline.queued = true;
        insert(deadline, previous);
        if (task == null || previous == null && dueNanos - taskNanos < 0 || taskIsLost(nowNanos)) {
            arm(first == null ? dueNanos : first.dueNanos);
        }
        return true;
    }

    /** Reactor's schedulers can be replaced, mostly in tests. Tasks of the old ones then never run. */
    private boolean taskIsLost(long nowNanos) {
        return taskRunsOn != deadlines.timers() || nowNanos - taskNanos > OVERDUE_NANOS;
    }

    synchronized void remove(Deadline deadline) {
        if (deadline.queued) {
            unlink(deadline);
        }
    }

    /** Whether the queue has ended: a new one must be used. */
    synchronized boolean isGone() {
        return gone;
    }

    @Override
    public void run() {
        for (Deadline due = nextDue(); due != null; due = nextDue()) {
            boolean returned = false;
            try {
                due.due();
                returned = true;
            } finally {
                if (!returned) {
                    armAgain(); // an exception of one deadline does not keep the others from firing
                }
            }
        }
    }

    /** Ends the task, unless a deadline is still set. */
    synchronized void close() {
        if (first == null) {
            end();
            if (task != null) {
                task.dispose();
            }
        }
    }

    private void end() {
        gone = true;
        deadlines.remove(kind, this);
    }

    private synchronized void armAgain() {
        arm(deadlines.now());
    }

    private synchronized @Nullable Deadline nextDue() {
        Deadline head = first;
        if (head == null) {
            end();
            return null;
        }
        if (head.dueNanos - deadlines.now() > 0) {
            arm(head.dueNanos);
            return null;
        }
        unlink(head);
        return head;
    }

    private void arm(long dueNanos) {
        if (task != null) {
            task.dispose();
        }
        taskNanos = dueNanos;
        long in = Math.max(0, dueNanos - deadlines.now());
        taskRunsOn = deadlines.timers();
        task = new Timer(taskRunsOn, this, Duration.ofNanos(in));
    }

    private void insert(Deadline deadline, @Nullable Deadline previous) {
        Deadline next = previous == null ? first : previous.after;
        deadline.before = previous;
        deadline.after = next;
        if (previous == null) {
            first = deadline;
        } else {
            previous.after = deadline;
        }
        if (next == null) {
            last = deadline;
        } else {
            next.before = deadline;
        }
    }

    private void unlink(Deadline deadline) {
        Deadline previous = deadline.before;
        Deadline next = deadline.after;
        if (previous == null) {
            first = next;
        } else {
            previous.after = next;
        }
        if (next == null) {
            last = previous;
        } else {
            next.before = previous;
        }
        deadline.before = null;
        deadline.after = null;
        deadline.queued = false;
        deadline.queue = null;
    }
}
