package io.redislock.reactor.internal.lettuce.command;

/**
 * What a {@link StoreCommand} needs from the {@code Outbox} that sends it. {@code Outbox} is in the connection package,
 * on which this package must not depend.
 */
public interface CommandOutbox {

    /** This is called only on the connection's event loop. */
    void onCommandEncoding();

    /** Reports that a command that was handed to the {@code Outbox} has ended, successfully or not. */
    void onCommandEnded();

    /**
     * Schedules the task on the connection's event loop. If the caller runs on any event loop, the task starts only
     * after the caller has returned control to that loop.
     *
     * @param fromAnyThread whether to accept a call from a thread that is not an event loop
     * @return false if the calling thread is not accepted, or the event loop is unknown or shut down
     * @see io.redislock.reactor.internal.store.LockStore#afterwards
     */
    boolean tryRunOnEventLoop(boolean fromAnyThread, Runnable task);

    /** Returns whether the connection's event loop has been stuck in one task for a long time. */
    boolean isEventLoopBlocked();
}
