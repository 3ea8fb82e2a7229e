package io.redislock.reactor.internal.inspection;

import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Travels in the context of a {@code revoke} call, and learns when the key will be free. Nothing else can tell: a lease
 * that is left to expire is no longer listed, and Redis hears of it only after the call has answered.
 */
public final class Revocation {

    private volatile @Nullable Duration freeIn;

    /** When the last revoked lease ends if it is left to expire; empty if there was none. */
    public Optional<Duration> freeIn() {
        return Optional.ofNullable(freeIn);
    }

    void add(Duration leaseEndsIn) {
        freeIn = freeIn().filter(longest -> longest.compareTo(leaseEndsIn) > 0).orElse(leaseEndsIn);
    }
}
