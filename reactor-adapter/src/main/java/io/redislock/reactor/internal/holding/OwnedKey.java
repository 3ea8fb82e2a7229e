package io.redislock.reactor.internal.holding;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import java.util.Optional;

/**
 * A key that may hold this owner value, and what is needed to release it.
 *
 * @param copyMayFollow whether a copy of the acquisition may still run on the server later
 */
public record OwnedKey(LockKey key, String value, LockOptions options, boolean copyMayFollow) {

    /** Whose the key is, when this is what it holds. */
    OwnedReply whose(Optional<String> present) {
        return present.isEmpty() ? OwnedReply.ABSENT : present.get().equals(value) ? OwnedReply.DONE : OwnedReply.OTHER;
    }

    /** The same for the last release, after which no copy is expected. */
    OwnedKey withoutCopy() {
        return new OwnedKey(key, value, options, false);
    }
}
