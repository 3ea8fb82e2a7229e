package io.redislock;

import io.redislock.internal.protocol.WireText;
import java.time.Duration;
import java.util.OptionalLong;

/**
 * A snapshot of a lock that is held through one {@code ReactiveRedisLocks}, including what must end before the lock is
 * released.
 *
 * @param key the key as the caller gave it, without the configured prefix
 * @param heldFor the time since the lock was acquired
 * @param remaining the time until the lease expires unless it is extended, or until the lock reaches its
 *     {@code maxHold} limit if that comes first. The time is measured by the local clock.
 * @param fencingToken the lock's fencing token, or empty if the lock is not fenced
 * @param waitsFor the activity that must end before the lock is released, such as the application's work or a commit.
 *     If several activities are running, this is the one that {@link Stage} declares last.
 * @param revoked whether the lock was revoked, in which case it is kept only until its work has ended
 */
public record LocalHold(String key, Duration heldFor, Duration remaining, OptionalLong fencingToken, Stage waitsFor,
        boolean revoked) {

    /** {@return the components, with the key quoted, escaped and shortened for a log} */
    @Override
    public final String toString() {
        return "LocalHold[key=" + WireText.shown(key) + ", heldFor=" + heldFor + ", remaining=" + remaining
                + ", fencingToken=" + fencingToken + ", waitsFor=" + waitsFor + ", revoked=" + revoked + ']';
    }

    /** The kinds of activity that must end before a held lock is released. */
    public enum Stage {
        /**
         * The release waits for the application's code under the lock to end, or for the application to release its
         * {@code RedisLock}.
         */
        WORK,
        /** The release waits for a blocking function or a coroutine that was cancelled but has not returned yet. */
        CANCELLED_FUNCTION,
        /** The release waits for the rollback of a transaction that can no longer commit. */
        ROLLBACK,
        /**
         * The lock stays held until a transaction's commit has finished, because the database may still write the
         * changes.
         */
        COMMIT
    }
}
