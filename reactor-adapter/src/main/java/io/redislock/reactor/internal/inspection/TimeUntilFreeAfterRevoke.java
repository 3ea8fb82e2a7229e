package io.redislock.reactor.internal.inspection;

import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Tells the Actuator endpoint when a lock that it has revoked will expire. The endpoint puts this object into the
 * Reactor context, and {@code revoke} fills it in. The endpoint cannot look the time up afterwards, because this
 * process may already have forgotten the lease, and {@code revoke} does not wait for Redis to be updated.
 */
public final class TimeUntilFreeAfterRevoke {

    private volatile @Nullable Duration timeUntilFree;

    /**
     * Returns the time from the revocation until the last of the revoked leases expires in Redis, unless it is renewed
     * or deleted first. Returns empty if no lease was revoked.
     */
    public Optional<Duration> timeUntilFree() {
        return Optional.ofNullable(timeUntilFree);
    }

    void onLeaseRevoked(Duration leaseEndsIn) {
        timeUntilFree = timeUntilFree().filter(longest -> longest.compareTo(leaseEndsIn) > 0).orElse(leaseEndsIn);
    }
}
