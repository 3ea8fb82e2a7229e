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
     * Schedules {@code task} on the connection's event loop.
     *
     * <p>If the caller itself runs on any event loop, {@code task} starts only after the caller has returned control to
     * that loop. So {@code task} cannot run in parallel with the code that follows this call.
     *
     * @param fromAnyThread true to accept calls from any thread; false to accept only calls from event loop threads
     * @return true if {@code task} was scheduled. False if the call came from a thread that is not accepted, or if the
     *     event loop is unknown or shut down.
     * @see io.redislock.reactor.internal.store.LockStore#afterwards
     */
    boolean tryRunOnEventLoop(boolean fromAnyThread, Runnable task);

    /** Returns whether the connection's event loop has been stuck in one task for a long time. */
    boolean isEventLoopBlocked();
}
