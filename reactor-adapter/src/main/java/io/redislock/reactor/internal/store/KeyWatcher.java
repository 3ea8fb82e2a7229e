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

    /** These keys are no longer watched: {@link LockStore#isWatched} says no now. */
    void unwatched(Predicate<String> keysOnTheWire);

    /** These keys have a new connection. Usually it leads to the same server, but a failover can look the same. */
    default void reconnected(Predicate<String> keysOnTheWire) {
    }

    /** These keys have moved to another server, or theirs has replaced its data. The last writes may be missing. */
    default void mayHaveLostWrites(Predicate<String> keysOnTheWire) {
    }

    /** The server of these keys was deposed, and may have confirmed leases that its successor never heard of. */
    default void primaryReplaced(Predicate<String> keysOnTheWire) {
    }

    /** Whether a caller waits for this lock, so that it is worth one of the {@link Subscriptions}. */
    default boolean isAwaited(String keyOnTheWire) {
        return false;
    }
}
