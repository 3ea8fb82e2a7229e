package io.redislock.reactor.internal.lettuce.command;

/** What a {@link StoreCommand} reports to the connection that sends it. */
public interface Sender {

    /** A command is being encoded, which happens only on the event loop of the connection. */
    void encoding();

    /** A command that was added has ended, with any outcome. */
    void ended();

    /** See {@link io.redislock.reactor.internal.store.LockStore#afterwards}. */
    boolean afterwards(boolean fromAnyThread, Runnable task);

    /** Whether the event loop has been stuck in one task for a long time. */
    boolean isBlocked();
}
