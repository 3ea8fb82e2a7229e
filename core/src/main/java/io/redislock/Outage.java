package io.redislock;

import java.time.Instant;
import java.util.Optional;

/**
 * Describes the most recent period in which calls failed because locks were unavailable. Calls that fail because a lock
 * is busy, or because the locks instance is closed, do not count as an outage.
 *
 * @param cause the reason for the latest failure, as one line of text for operators. The wording may change between
 *     versions. The text can quote the server, so do not show it to an application's clients.
 * @param lastFailure the time of the latest failed call
 * @param recovered the time at which the outage ended, or empty if it has not ended yet. Normally, an outage ends only
 *     when a call succeeds that needs as much from Redis as the failed calls did. For example, a successful query does
 *     not end an outage in which acquisitions failed.
 */
public record Outage(String cause, Instant lastFailure, Optional<Instant> recovered) {
}
