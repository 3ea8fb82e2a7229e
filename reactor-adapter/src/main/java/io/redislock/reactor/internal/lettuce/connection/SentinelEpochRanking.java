package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.operator.MultiServerReplyCollector;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Orders the Sentinels of a URI by their epochs, highest first. Lettuce believes the first Sentinel that answers, even
 * if that Sentinel has missed a failover.
 */
final class SentinelEpochRanking {

    /**
     * The extra time for slow Sentinels once enough have replied. Later replies affect only later attempts to connect.
     */
    private static final Duration GRACE_PERIOD = Duration.ofMillis(250);
    private static final Map<String, String> UNKNOWN_REPORT = Map.of("config-epoch", "-1");

    private final RedisClient client;
    private final RedisURI uri;
    private final Map<RedisURI, Map<String, String>> reports = new ConcurrentHashMap<>();
    private final AtomicInteger attempts = new AtomicInteger();
    /** The report with the highest epoch. Unlike {@link #reports}, it is kept when all Sentinels stop answering. */
    private volatile Optional<Map<String, String>> newestReport = Optional.empty();

    SentinelEpochRanking(RedisClient client, RedisURI uri) {
        this.client = client;
        this.uri = uri;
    }

    /** Emits all Sentinels, including those that do not answer, and never fails. */
    Mono<List<RedisURI>> rankSentinels(Duration timeout) {
        List<RedisURI> sentinels = uri.getSentinels();
        // Even a single Sentinel is queried, because OldPrimaryDisconnector needs the current epoch to
        // recognize a failover.
        if (sentinels.isEmpty()) {
            return Mono.just(sentinels);
        }
        List<Mono<RedisURI>> replies = sentinels.stream()
                .map(sentinel -> querySentinel(sentinel, timeout).onErrorComplete().cache())
                .toList();
        // The fastest Sentinel may have missed a failover, so the grace period starts when a majority has replied.
        Mono<RedisURI> majority = Flux.merge(replies).skip(replies.size() / 2).next();
        // If most Sentinels hang, waiting for a majority would last until their queries time out. The grace period
        // therefore also starts at the reply of the first listed Sentinel whose query does not fail.
        Mono<RedisURI> firstListed = Flux.concat(replies).next();
        return Mono.firstWithSignal(majority, firstListed)
                .then(MultiServerReplyCollector.collectWithGracePeriod(replies, GRACE_PERIOD,
                        TimeSource.SYSTEM.timerScheduler()))
                .map(this::sortByEpoch);
    }

    /** Returns the highest epoch that was reported when last connecting, or -1 if none is known. */
    long highestEpoch() {
        return epochOf(newestReport.orElse(UNKNOWN_REPORT));
    }

    static long epochOf(Map<String, String> report) {
        return Long.parseLong(report.getOrDefault("config-epoch", "0"));
    }

    /**
     * Sends no query. The result is empty if there is no report, or if it shows a failover in progress, because the
     * Sentinel that leads a failover still lists the old primary.
     */
    Optional<RedisURI> lastPrimaryUriWithTimeout(Duration timeout) {
        return newestReport.filter(master -> !master.getOrDefault("flags", "").contains("failover"))
                .map(master -> RedisURI.builder(uri).withTimeout(timeout).withHost(master.getOrDefault("ip", ""))
                        .withPort(Integer.parseInt(master.getOrDefault("port", ""))).build());
    }

    private List<RedisURI> sortByEpoch(List<RedisURI> answered) {
        Map<RedisURI, Map<String, String>> reportsSnapshot = new HashMap<>(reports);
        List<RedisURI> ranked = new ArrayList<>(uri.getSentinels());
        // Sentinels of equal rank alternate in coming first. If the ACL hides their epochs, all rank equally, and a
        // stale one could otherwise always be first.
        Collections.rotate(ranked, -attempts.getAndIncrement());
        ranked.sort(Comparator.<RedisURI>comparingLong(sentinel ->
                epochOf(reportsSnapshot.getOrDefault(sentinel, UNKNOWN_REPORT)))
                .thenComparing(answered::contains)
                .reversed());
        return ranked;
    }

    private Mono<RedisURI> querySentinel(RedisURI sentinel, Duration timeout) {
        return SentinelConnection.withConnection(client, uri, sentinel, timeout, SentinelConnection::queryPrimaryState)
                .singleOrEmpty()
                .doOnNext(master -> {
                    reports.put(sentinel, master);
                    newestReport = reports.values().stream()
                            .max(Comparator.comparingLong(SentinelEpochRanking::epochOf));
                })
                .doOnError(failure -> reports.remove(sentinel))
                .onErrorComplete(failure -> RedisErrorKind.of(failure) == RedisErrorKind.DENIED)
                .thenReturn(sentinel);
    }
}
