package io.redislock.reactor.internal.releasing;

import io.redislock.internal.protocol.LockKey;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A release that a failover could undo. It omits the call's options and Reactor context, which could keep the
 * application's objects alive. The monitor of its list guards the mutable fields.
 */
final class SentRelease {

    /** The estimated heap size of a release with its key and owner value, not counting the key's characters. */
    private static final int OVERHEAD_BYTES = 200;

    final LockKey key;
    final String value;
    /** Is shared with the lease: see {@code OwnedKey.valueKnown}. */
    final AtomicBoolean valueKnown;
    /** Later than the release if that only set the key's expiry, as for {@code holdAtLeast}. */
    final long keyFreeAtNanos;
    long obsoleteAtNanos;
    long position;
    boolean dueForCheck;

    SentRelease(LockKey key, String value, AtomicBoolean valueKnown, long keyFreeAtNanos, long expiredNanos) {
        this.key = key;
        this.value = value;
        this.valueKnown = valueKnown;
        this.keyFreeAtNanos = keyFreeAtNanos;
        this.obsoleteAtNanos = expiredNanos;
    }

    boolean isObsolete(long now) {
        return valueKnown.get() || now - obsoleteAtNanos >= 0;
    }

    int estimatedBytes() {
        return OVERHEAD_BYTES + key.name().length() + key.onTheWire().length();
    }
}
