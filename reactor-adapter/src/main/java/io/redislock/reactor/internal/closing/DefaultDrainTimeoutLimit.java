package io.redislock.reactor.internal.closing;

import java.time.Duration;

/**
 * Lets the starter shorten the builder's default drain timeout without setting one, which would make closing wait for
 * bare handles too.
 */
public interface DefaultDrainTimeoutLimit {

    void limitDefaultDrainTimeout(Duration longest);
}
