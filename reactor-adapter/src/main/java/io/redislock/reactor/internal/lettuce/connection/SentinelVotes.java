package io.redislock.reactor.internal.lettuce.connection;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.lettuce.core.RedisURI;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The latest report of each Sentinel, and which of them to believe: the highest epoch, and then the most votes. A tie
 * goes to the Sentinel with more peers, because one that has restarted with a primary of its own has none.
 *
 * <p>A Sentinel loses its vote when a query fails. Otherwise a dead one would outvote those that were set up anew. One
 * that still answers its polls keeps it, even if a new connection to it fails, as it does when DNS is down.
 */
final class SentinelVotes {

    /** @param report what the Sentinels agree on; {@code null} if none has reported, so that all are listed */
    record Choice(List<RedisURI> sentinels, @Nullable SentinelReport report) {
    }

    /** Outlasts the spreading of a failover, and the last report of a Sentinel that has frozen. */
    private static final Duration TOLERATED_DISAGREEMENT = Duration.ofSeconds(10);
    private static final Duration WARNING_INTERVAL = Duration.ofMinutes(1);

    private static final AsyncLogger LOG =
            AsyncLogger.of("io.redislock.reactor.internal.lettuce.connection.SentinelWatch");

    private final int sentinelCount;
    private final TimeSource time;
    @GuardedBy("this")
    private final Map<RedisURI, SentinelReport> reports = new LinkedHashMap<>();
    @GuardedBy("this")
    private final Set<RedisURI> answeringPolls = new HashSet<>();
    /** This is {@code null} while the Sentinels agree. */
    @GuardedBy("this")
    private @Nullable Long nextWarningNanos;

    SentinelVotes(int sentinelCount, TimeSource time) {
        this.sentinelCount = sentinelCount;
        this.time = time;
    }

    synchronized void put(RedisURI sentinel, SentinelReport report) {
        reports.put(sentinel, report);
    }

    synchronized void setAnswersPolls(RedisURI sentinel, boolean answers) {
        if (answers) {
            answeringPolls.add(sentinel);
        } else {
            answeringPolls.remove(sentinel);
        }
    }

    synchronized void onQueryFailed(RedisURI sentinel) {
        if (!answeringPolls.contains(sentinel)) {
            reports.remove(sentinel);
        }
    }

    /** Keeps the order of the Sentinels, and prefers the earliest among equals. */
    synchronized Choice choose(List<RedisURI> sentinels) {
        Map<RedisURI, SentinelReport> known = reports;
        return sentinels.stream().map(known::get).filter(Objects::nonNull)
                .max(Comparator.comparingLong(SentinelReport::epoch).thenComparingLong(this::votesFor)
                        .thenComparingInt(SentinelReport::peers))
                .map(best -> new Choice(sentinels.stream().filter(each -> hasReported(each, best)).toList(), best))
                .orElseGet(() -> new Choice(sentinels, null));
    }

    /**
     * Whether the report is a reason to leave the primary of an earlier one. At the same epoch, that takes a majority
     * of all Sentinels, so that an outage of some moves nothing. One address alone is no majority, because it may lead
     * to another Sentinel each time.
     */
    synchronized boolean overrules(SentinelReport report, SentinelReport earlier) {
        return report.isSettled() && !report.address().equals(earlier.address())
                && reports.values().stream().allMatch(other -> other.epoch() <= report.epoch())
                && (report.epoch() > earlier.epoch()
                        || report.epoch() == earlier.epoch() && votesFor(report) > Math.max(1, sentinelCount / 2));
    }

    /** To be called after each poll. */
    synchronized void warnOfLastingDisagreement() {
        long now = time.nanoTime();
        if (reports.values().stream().filter(SentinelReport::isSettled).map(SentinelReport::address).distinct()
                .count() < 2) {
            nextWarningNanos = null;
        } else if (nextWarningNanos == null) {
            nextWarningNanos = now + TOLERATED_DISAGREEMENT.toNanos();
        } else if (now - nextWarningNanos >= 0) {
            nextWarningNanos = now + WARNING_INTERVAL.toNanos();
            LOG.warn("The Sentinels name different primaries: {}. The locks follow the highest epoch, and then the "
                    + "majority. In a tie, or if a process reaches only the other Sentinels, a lock can have two "
                    + "holders. Unless these are names of one server, make all Sentinels monitor the same primary",
                    reports.entrySet().stream().map(SentinelVotes::describe).collect(Collectors.joining(", ")));
        }
    }

    private static String describe(Map.Entry<RedisURI, SentinelReport> vote) {
        return WireText.line(RedisEndpointConnector.displayNameOf(vote.getKey()) + " names "
                + vote.getValue().address() + " at epoch " + vote.getValue().epoch());
    }

    private synchronized boolean hasReported(RedisURI sentinel, SentinelReport report) {
        SentinelReport own = reports.get(sentinel);
        return own != null && own.agreesWith(report);
    }

    private synchronized long votesFor(SentinelReport report) {
        return reports.values().stream().filter(report::agreesWith).count();
    }
}
