/**
 * Asks the Sentinels which server is the primary. Each gives a {@link SentinelReport} over a
 * {@link SentinelConnection}, and {@link SentinelVotes} weighs those. A {@link SentinelSurvey} collects them when
 * connecting, and {@link SentinelPolling} from then on. The package {@code connection} acts on the result.
 *
 * <p>An <i>epoch</i> is the configuration epoch that a Sentinel reports, a number that rises with each failover. A
 * <i>stray</i> is a Sentinel that has restarted with a primary of its own.
 */
@NullMarked
package io.redislock.reactor.internal.lettuce.sentinel;

import org.jspecify.annotations.NullMarked;
