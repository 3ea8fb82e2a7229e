package io.redislock.reactor.internal.store;

import java.util.function.Predicate;

/**
 * Receives the changes that other clients make to keys. A key is watched from the command that reads it until its first
 * change is reported. Changes by the store's own commands are not reported.
 *
 * <p>Called on an event loop: must not block.
 */
public interface KeyWatcher {

    /** The key was written, deleted, or has expired; or the server gave up watching it. */
    void changed(String keyOnTheWire);

    /** Any of these keys may have changed: all were deleted, or reports may have been missed. */
    void mayHaveChanged(Predicate<String> keysOnTheWire);

    /** These keys, or only their queues, are no longer watched. {@link LockStore#isWatched} tells which. */
    void unwatched(Predicate<String> keysOnTheWire);

    /**
     * The last writes to these keys may be missing: they have moved to another server, or theirs has replaced its data.
     * Or they have a new connection, which usually leads to the same server, but a failover can look the same.
     */
    default void mayHaveLostWrites(Predicate<String> keysOnTheWire) {
    }

    /** The server of these keys was deposed, and may have confirmed leases that its successor never heard of. */
    default void primaryReplaced(Predicate<String> keysOnTheWire) {
    }

    /** Whether a caller waits for this lock, so that it is worth one of the {@link KeyChangeSubscriptions}. */
    default boolean isAwaited(String keyOnTheWire) {
        return false;
    }
}
