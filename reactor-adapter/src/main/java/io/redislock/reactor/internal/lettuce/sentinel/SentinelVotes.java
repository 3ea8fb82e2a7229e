package io.redislock.reactor.internal.lettuce.sentinel;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.lettuce.core.RedisURI;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.lettuce.sentinel.SentinelReport.Contact;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * The latest report of each Sentinel, and which of them to believe, by the rules in {@code docs/limits.md}.
 *
 * <p>A Sentinel loses its vote when a query fails. Otherwise a dead one would outvote those that were set up anew. One
 * that still answers its polls keeps it, even if a new connection to it fails, as it does when DNS is down.
 *
 * <p>A single address may lead to another Sentinel with each connection. Once it has confirmed the primary, it is
 * therefore no majority against it, unless one connection shows a Sentinel giving up that primary, or failing over.
 */
public final class SentinelVotes {

    /** Outlasts the spreading of a failover, and the last report of a Sentinel that has frozen. */
    private static final Duration TOLERATED_DISAGREEMENT = Duration.ofSeconds(10);
    private static final Duration WARNING_INTERVAL = Duration.ofMinutes(1);

    private final int sentinelCount;
    private final TimeSource time;
    @GuardedBy("this")
    private final Map<RedisURI, SentinelReport> reports = new LinkedHashMap<>();
    @GuardedBy("this")
    private final Set<RedisURI> answeringPolls = new HashSet<>();
    /** The main connection's last primary, or its successor at a higher epoch. It outlasts the votes. */
    @GuardedBy("this")
    private @Nullable SentinelReport lastPrimary;
    /** Whether the Sentinels have named the last primary when the main connection was opened, or since then. */
    @GuardedBy("this")
    private boolean confirmed = true;
    /** This is {@code null} while the Sentinels agree. */
    @GuardedBy("this")
    private @Nullable Long nextWarningNanos;

    public SentinelVotes(int sentinelCount, TimeSource time) {
        this.sentinelCount = sentinelCount;
        this.time = time;
    }

    public synchronized void put(RedisURI sentinel, SentinelReport report) {
        reports.put(sentinel, report);
        followEpoch(report);
    }

    /** @param previous the last report on the same connection, and so of the same Sentinel */
    synchronized void putPolled(RedisURI sentinel, SentinelReport report, @Nullable SentinelReport previous) {
        if (previous != null && lastPrimary != null
                && (previous.agreesWith(lastPrimary) || report.epoch() > previous.epoch())) {
            confirmed = false;
        }
        answeringPolls.add(sentinel);
        put(sentinel, report);
    }

    public synchronized void onConnected(SentinelReport candidate) {
        lastPrimary = candidate;
        confirmed = false;
        reports.values().forEach(this::followEpoch);
    }

    /** The epoch falls when most Sentinels were set up anew, or their next failover would look like an old one. */
    private synchronized void followEpoch(SentinelReport report) {
        if (lastPrimary != null && (report.epoch() > lastPrimary.epoch()
                || report.showsEpoch() && report.hasAddressOf(lastPrimary) && votesFor(report) > sentinelCount / 2)) {
            lastPrimary = report;
            confirmed = true;
        }
    }

    public synchronized Optional<SentinelReport> lastPrimary() {
        return Optional.ofNullable(lastPrimary);
    }

    synchronized void onPollFailed(RedisURI sentinel) {
        answeringPolls.remove(sentinel);
    }

    /** A single address has no stray to outvote, and its old report must not confirm a server that has restarted. */
    public synchronized void onQueryFailed(RedisURI sentinel) {
        if (sentinelCount == 1 || !answeringPolls.contains(sentinel)) {
            reports.remove(sentinel);
        }
    }

    /** Returns the Sentinels with the best reports, in the given order. In a tie, they name several primaries. */
    synchronized List<RedisURI> winnersAmong(List<RedisURI> sentinels) {
        Comparator<SentinelReport> rank = Comparator.comparingLong(SentinelReport::epoch)
                .thenComparingLong(this::votesFor)
                // A stray may be greeted by the other Sentinels, but its primary has no replicas.
                .thenComparingInt(SentinelReport::replicas).thenComparingInt(SentinelReport::peers);
        Map<RedisURI, SentinelReport> known = reports;
        return sentinels.stream().filter(known::containsKey).filter(sentinel ->
                known.values().stream().allMatch(other -> rank.compare(known.get(sentinel), other) >= 0)).toList();
    }

    /** Returns the primaries to try, each only if those before it have failed. */
    public synchronized List<SentinelReport> candidates(List<RedisURI> sentinels) {
        Map<RedisURI, SentinelReport> known = reports;
        List<SentinelReport> best = winnersAmong(sentinels).stream().map(known::get).toList();
        Map<String, SentinelReport> byAddress = new LinkedHashMap<>();
        SentinelReport last = lastPrimary;
        if (last != null && best.stream().noneMatch(report -> outvotes(report, last))) {
            byAddress.put(last.address(), last);
        }
        best.forEach(report -> byAddress.putIfAbsent(report.address(), report));
        return List.copyOf(byAddress.values());
    }

    /** If so, a failure to reach it may be this process's alone. */
    public synchronized boolean isLastPrimaryAndUp(SentinelReport candidate) {
        return lastPrimary != null && candidate.hasAddressOf(lastPrimary)
                && countVotes(report -> report.hasAddressOf(candidate) && report.contact() == Contact.UP) > 0;
    }

    /**
     * The last primary keeps one vote, so that a stray does not win by being the only one of several to answer. With a
     * hidden epoch, however, that answer may be the only sign of a failover.
     */
    private boolean outvotes(SentinelReport report, SentinelReport last) {
        // A Sentinel that was set up anew, or hides its epoch, still speaks for the address.
        long support = countVotes(last::hasAddressOf);
        return votesForWorking(report) > Math.max(support, sentinelCount > 1 && report.showsEpoch() ? 1 : 0);
    }

    /**
     * Whether the report is a reason to leave the primary of an earlier one. Without a higher epoch, that takes a
     * majority of all Sentinels, so that an outage of some moves nothing.
     */
    public synchronized boolean overrules(SentinelReport report, SentinelReport earlier) {
        boolean hasMajority = votesForWorking(report) > Math.max(confirmed ? 1 : 0, sentinelCount / 2);
        return reports.values().stream().allMatch(other -> other.epoch() <= report.epoch())
                && (report.epoch() > earlier.epoch() || hasMajority && !report.hasAddressOf(earlier));
    }

    /** To be called after each poll. */
    synchronized void warnOfLastingDisagreement() {
        long now = time.nanoTime();
        if (reports.values().stream().filter(SentinelReport::showsEpoch).map(SentinelReport::address).distinct()
                .count() < 2) {
            nextWarningNanos = null;
        } else if (nextWarningNanos == null) {
            nextWarningNanos = now + TOLERATED_DISAGREEMENT.toNanos();
        } else if (now - nextWarningNanos >= 0) {
            nextWarningNanos = now + WARNING_INTERVAL.toNanos();
            LOG.warn("The Sentinels name different primaries: {}. If processes follow different ones, a lock can have "
                    + "two holders. Unless these are names of one server, make all Sentinels monitor the same primary",
                    reports.entrySet().stream().map(SentinelVotes::describe).collect(Collectors.joining(", ")));
        }
    }

    private static String describe(Map.Entry<RedisURI, SentinelReport> vote) {
        return WireText.line(Sockets.displayNameOf(vote.getKey()) + " names "
                + vote.getValue().address() + " at epoch " + vote.getValue().epoch());
    }

    private long votesFor(SentinelReport report) {
        return countVotes(report::agreesWith);
    }

    private long votesForWorking(SentinelReport report) {
        return countVotes(vote -> vote.agreesWith(report) && vote.contact() != Contact.DOWN);
    }

    private synchronized long countVotes(Predicate<SentinelReport> inFavor) {
        return reports.values().stream().filter(SentinelReport::mayHaveReachedPrimary).filter(inFavor).count();
    }
}
