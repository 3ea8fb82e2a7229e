package io.redislock.reactor.internal.lettuce.command;

/**
 * The methods that a {@link StoreCommand} calls on the {@code Outbox}, the object that sends a connection's commands.
 * This interface exists because {@code Outbox} is in the connection package, on which this package must not depend.
 */
public interface CommandSenderCallbacks {

    /** Reports that a command is being encoded. This is called only on the event loop of the connection. */
    void onCommandEncoding();

    /** Reports that a command that was handed to the {@code Outbox} for sending has ended, successfully or not. */
    void onCommandEnded();

    /**
     * Schedules a task on the connection's event loop. If the caller is on any event loop, the task runs only after the
     * caller's current task has finished.
     *
     * @param fromAnyThread if false, this method accepts the task only from a caller that is on an event loop
     * @return whether the task was scheduled. It is not if {@code fromAnyThread} rules the caller out, or if the event
     *     loop is unknown or shut down.
     * @see io.redislock.reactor.internal.store.LockStore#afterwards
     */
    boolean tryRunOnEventLoop(boolean fromAnyThread, Runnable task);

    /** Returns whether the connection's event loop has been stuck in one task for a long time. */
    boolean isEventLoopBlocked();
}
