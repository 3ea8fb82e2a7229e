package io.redislock.reactor.internal.overload;

import io.redislock.internal.protocol.LockKey;

/** A {@code LockStore} whose servers have limiters. The commands of any other store are never queued. */
public interface InFlightLimiterProvider {

    InFlightLimiter inFlightLimiter(LockKey key);
}
