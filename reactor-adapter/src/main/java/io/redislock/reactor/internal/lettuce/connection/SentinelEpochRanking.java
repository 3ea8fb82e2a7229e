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
 * Orders the Sentinels of a URI by how recent their configuration is. Lettuce believes the first Sentinel that answers,
 * even if that Sentinel has missed a failover. Each failover raises the configuration epoch, so the Sentinel with the
 * highest epoch is put first.
 */
final class SentinelEpochRanking {

    /**
     * The extra time that slow Sentinels get to reply, once enough other replies have arrived to rank the Sentinels. A
     * reply after this time affects only later attempts to connect.
     */
    private static final Duration GRACE_PERIOD = Duration.ofMillis(250);
    private static final Map<String, String> UNKNOWN_REPORT = Map.of("config-epoch", "-1");

    private final RedisClient client;
    private final RedisURI uri;
    /**
     * Each Sentinel's latest reply to {@code SENTINEL MASTER}. An entry is removed when a query to its Sentinel fails.
     */
    private final Map<RedisURI, Map<String, String>> reports = new ConcurrentHashMap<>();
    private final AtomicInteger attempts = new AtomicInteger();
    /**
     * The Sentinel report with the highest configuration epoch. Unlike the entries of {@link #reports}, it is kept when
     * all Sentinels stop answering.
     */
    private volatile Optional<Map<String, String>> newestReport = Optional.empty();

    SentinelEpochRanking(RedisClient client, RedisURI uri) {
        this.client = client;
        this.uri = uri;
    }

    /** Queries the Sentinels and emits all of them, with the highest configuration epoch first. Never fails. */
    Mono<List<RedisURI>> queryEpochsAndSortSentinels(Duration timeout) {
        List<RedisURI> sentinels = uri.getSentinels();
        // Even a single Sentinel is queried, although there is nothing to rank. SentinelReplacedPrimaryDisconnector
        // needs the current configuration epoch, because it recognizes a failover by a rise of that number.
        if (sentinels.isEmpty()) {
            return Mono.just(sentinels);
        }
        List<Mono<RedisURI>> replies = sentinels.stream()
                .map(sentinel -> querySentinel(sentinel, timeout).onErrorComplete().cache())
                .toList();
        // The fastest Sentinel may have missed a failover, so collect more replies before sorting. Wait until a
        // majority has replied, and then give the rest a short grace period.
        Mono<RedisURI> majority = Flux.merge(replies).skip(replies.size() / 2).next();
        // If most Sentinels hang, waiting for a majority would delay connecting until their queries time out. So also
        // start the grace period when the first Sentinel in the URI's list has replied. If the query to that Sentinel
        // fails, the next one in the list takes its place.
        Mono<RedisURI> firstListed = Flux.concat(replies).next();
        return Mono.firstWithSignal(majority, firstListed)
                .then(MultiServerReplyCollector.collectWithGracePeriod(replies, GRACE_PERIOD,
                        TimeSource.SYSTEM.timerScheduler()))
                .map(this::sortByEpoch);
    }

    /**
     * Returns the highest configuration epoch that the Sentinels reported when they were last queried for a connection,
     * or -1 if none is known.
     */
    long highestEpoch() {
        return epochOf(newestReport.orElse(UNKNOWN_REPORT));
    }

    static long epochOf(Map<String, String> report) {
        return Long.parseLong(report.getOrDefault("config-epoch", "0"));
    }

    /**
     * Returns the URI of the primary in the newest Sentinel report, without sending a query. The result is empty if
     * there is no report, or if the report shows a failover in progress, because the Sentinel that leads a failover
     * still lists the old primary.
     */
    Optional<RedisURI> lastPrimaryUriWithTimeout(Duration timeout) {
        return newestReport.filter(master -> !master.getOrDefault("flags", "").contains("failover"))
                .map(master -> RedisURI.builder(uri).withTimeout(timeout).withHost(master.getOrDefault("ip", ""))
                        .withPort(Integer.parseInt(master.getOrDefault("port", ""))).build());
    }

    private List<RedisURI> sortByEpoch(List<RedisURI> answered) {
        Map<RedisURI, Map<String, String>> reportsSnapshot = new HashMap<>(reports);
        List<RedisURI> ranked = new ArrayList<>(uri.getSentinels());
        // Rotate the list by one more place at each attempt, so that Sentinels of equal rank alternate in coming first.
        // If the ACL hides their epochs, all rank equally, and a stale one could otherwise always be first.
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
