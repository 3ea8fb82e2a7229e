package io.redislock.reactor.internal.store;

import io.redislock.internal.protocol.AcquireReply;
import java.time.Duration;

/**
 * What the commands of a lease with a fencing token need in addition.
 *
 * @param token the token of the lease; {@link AcquireReply#NO_FENCING_TOKEN} for an acquisition, which mints it
 * @param retention how long the last token of the key is kept from now on
 */
public record Fencing(long token, Duration retention) {
}
