package io.redislock.reactor.internal.work;

import io.redislock.LocalHold;

/**
 * A blocking function, a coroutine or a transaction that runs under a lock. Each of these signals its end even after it
 * was cancelled, so the library can wait for that end before it releases the lock. An ordinary publisher, in contrast,
 * gives no signal after a cancel.
 */
@FunctionalInterface
public interface ActivityAwaitedAfterCancel {

    /**
     * Returns whether this activity (a blocking function, coroutine or transaction) was still running when it was
     * cancelled or its lock was lost.
     *
     * <p>The activity is one step of the application's Reactor pipeline that runs under the lock. If the result is
     * true, the steps after it will never start. The end of the activity then proves that the whole pipeline has
     * stopped.
     */
    boolean wasToldToStop();

    /**
     * Returns what this function, coroutine or transaction is doing now, such as working or rolling back. The result is
     * shown in the list of locks that this process holds.
     */
    default LocalHold.Stage stage() {
        return wasToldToStop() ? stageWhileStopping() : LocalHold.Stage.WORK;
    }

    /**
     * Returns the status to show while this function, coroutine or transaction has been told to stop but is still
     * running. For example, a transaction returns {@code ROLLBACK}. The status appears in the list of locks that this
     * process holds.
     */
    default LocalHold.Stage stageWhileStopping() {
        return LocalHold.Stage.CANCELLED_FUNCTION;
    }
}
