package io.redislock.reactor.internal.inspection;

import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Tells the Actuator endpoint when a lock that it has revoked (taken from its holder) will expire. The endpoint puts
 * this object into the Reactor context, and {@code revoke} stores the remaining time in it.
 *
 * <p>The endpoint cannot look that time up afterwards. This process may already have forgotten the lock, and
 * {@code revoke} does not wait for Redis to be updated.
 */
public final class TimeUntilFreeAfterRevoke {

    private volatile @Nullable Duration timeUntilFree;

    /**
     * Returns the time from the call of {@code revoke} until the revoked lock expires in Redis, unless it is renewed or
     * deleted first. If the call revoked several holders, returns the longest of their times. Returns empty if it
     * revoked none.
     */
    public Optional<Duration> timeUntilFree() {
        return Optional.ofNullable(timeUntilFree);
    }

    void onLeaseRevoked(Duration leaseEndsIn) {
        timeUntilFree = timeUntilFree().filter(longest -> longest.compareTo(leaseEndsIn) > 0).orElse(leaseEndsIn);
    }
}
