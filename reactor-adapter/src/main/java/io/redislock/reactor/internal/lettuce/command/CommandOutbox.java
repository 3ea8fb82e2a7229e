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

    /** Reports that no further reply of this connection may be believed. The stack may be nearly full. */
    void markOutOfStep(Throwable sign);

    /** Returns whether the connection's event loop has been stuck in one task for a long time. */
    boolean isEventLoopBlocked();
}
