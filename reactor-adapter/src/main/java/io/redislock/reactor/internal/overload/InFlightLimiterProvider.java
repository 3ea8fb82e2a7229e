package io.redislock.reactor.internal.overload;

import io.redislock.internal.protocol.LockKey;

/**
 * Provides the limiters that protect a {@code LockStore}'s Redis servers from overload. A limiter holds acquire
 * commands back while its server has too many unanswered commands. If a store does not implement this interface, its
 * commands are never held back.
 */
public interface InFlightLimiterProvider {

    /** Returns the limiter of the server that has the given key. */
    InFlightLimiter inFlightLimiter(LockKey key);
}
