package io.redislock;

import io.redislock.internal.protocol.WireText;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * A snapshot of who holds a lock, in this process or any other. The snapshot is safe to display, because it does not
 * contain the owner values with which the lock could be released.
 *
 * @param key the key as the caller gave it, without the configured prefix
 * @param kind the way in which the key was held
 * @param holders one holder for each lease on the key, oldest first. Holders whose start time is unknown come last.
 */
public record LockInfo(String key, Kind kind, List<Holder> holders) {

    /** {@return whether the lock had a holder when it was inspected} */
    public boolean isHeld() {
        return kind != Kind.FREE;
    }

    /** {@return the number of permits that were held, or zero if the key was not held through permits} */
    public int permitsInUse() {
        return kind == Kind.PERMITS ? holders.size() : 0;
    }

    /** {@return the components, with the key quoted, escaped and shortened for a log} */
    @Override
    public final String toString() {
        return "LockInfo[key=" + WireText.shown(key) + ", kind=" + kind + ", holders=" + holders + ']';
    }

    /** The ways in which a key can be held. */
    public enum Kind {
        /** The key is not held. */
        FREE,
        /** The key has a single holder: an ordinary lock, a writer, a leader, or another library. */
        EXCLUSIVE,
        /** The key is held by one or more read locks. */
        READ,
        /** The key is held by one or more permits. */
        PERMITS
    }

    /**
     * The holder of one lease on the key.
     *
     * @param instance the instance name that the holder has stored in Redis, or empty if it is unknown. Any client of
     *     Redis can forge this name.
     * @param since the time at which the holder acquired the lock, by the holder's own clock, or empty if it is unknown
     * @param remaining the time until the lease expires in Redis unless it is renewed, or empty if it has no known
     *     expiry
     */
    public record Holder(Optional<String> instance, Optional<Instant> since, Optional<Duration> remaining) {
    }
}
