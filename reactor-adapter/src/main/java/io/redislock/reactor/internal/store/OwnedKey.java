package io.redislock.reactor.internal.store;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A key that may hold this owner value, and what is needed to release it.
 *
 * @param copyMayFollow whether a copy of the acquisition may still run on the server later
 * @param valueKnown whether the application knows the value, and so could take the key with it again. That can become
 *     true after the release, so the {@code FailoverReleaseReplay} shares this flag with the lease.
 */
public record OwnedKey(LockKey key, String value, LockOptions options, boolean copyMayFollow,
        AtomicBoolean valueKnown) {

    /** For a generated value. */
    public OwnedKey(LockKey key, String value, LockOptions options, boolean copyMayFollow) {
        this(key, value, options, copyMayFollow, new AtomicBoolean());
    }

    /** For a value of the caller's choice. */
    public static OwnedKey chosen(LockKey key, String value, LockOptions options) {
        return new OwnedKey(key, value, options, false, new AtomicBoolean(true));
    }

    /** Whose the key is, when this is what it holds. */
    public OwnedReply whose(Optional<String> present) {
        return present.isEmpty() ? OwnedReply.ABSENT : present.get().equals(value) ? OwnedReply.DONE : OwnedReply.OTHER;
    }

    /** The same for the last release, after which no copy is expected. */
    public OwnedKey withoutCopy() {
        return new OwnedKey(key, value, options, false, valueKnown);
    }
}
