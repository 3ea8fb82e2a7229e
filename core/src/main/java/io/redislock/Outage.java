package io.redislock;

import java.time.Instant;
import java.util.Optional;

/**
 * The latest reason for which calls failed because locks were unavailable. A busy lock and closed locks are no such
 * reason.
 *
 * @param cause one line of text for operators, which may change between versions. It can quote the server, so do not
 *     show it to an application's clients.
 * @param lastFailure when a call last failed
 * @param recovered when a call of the kind that failed first succeeded again; empty if none has
 */
public record Outage(String cause, Instant lastFailure, Optional<Instant> recovered) {
}
