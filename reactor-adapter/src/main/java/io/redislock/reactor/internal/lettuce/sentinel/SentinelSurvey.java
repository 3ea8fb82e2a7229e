package io.redislock.reactor.internal.lettuce.sentinel;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
import io.redislock.reactor.internal.operator.MultiServerReplyCollector;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Asks all Sentinels of a URI for their votes before a connection is opened, without waiting for those that hang. */
public record SentinelSurvey(RedisClient client, RedisURI uri, SentinelVotes votes) {

    /** The extra time for slow Sentinels once enough have replied. */
    private static final Duration GRACE_PERIOD = Duration.ofMillis(250);
    /** How long the other Sentinels are awaited before a doubtful report counts as a reply. */
    private static final Duration WAIT_FOR_SECOND_OPINION = Duration.ofSeconds(2);

    public SentinelSurvey(RedisClient client, RedisURI uri) {
        this(client, uri, new SentinelVotes(uri.getSentinels().size(), TimeSource.SYSTEM));
    }

    /** Emits the {@linkplain SentinelVotes#candidates primaries to try}, or fails if none is known. */
    public Mono<List<SentinelReport>> findCandidates(Duration timeout) {
        List<RedisURI> sentinels = uri.getSentinels();
        List<Throwable> failures = new CopyOnWriteArrayList<>();
        List<Mono<SentinelReport>> replies = Stream.concat(votes.winnersAmong(sentinels).stream(), sentinels.stream())
                .distinct()
                .map(sentinel -> querySentinel(sentinel, timeout).doOnError(failures::add).onErrorComplete().cache())
                .toList();
        List<Mono<SentinelReport>> counted = replies.stream().map(reply -> reply.delayUntil(report ->
                isDoubtful(report) ? TimeSource.SYSTEM.delay(WAIT_FOR_SECOND_OPINION) : Mono.empty())).toList();
        // The fastest Sentinel may have missed a failover, so the grace period starts when a majority has replied.
        Mono<?> majority = Flux.merge(counted).skip(replies.size() / 2).next();
        // If most Sentinels hang, waiting for a majority would last until their queries time out. The grace period
        // therefore also starts at the reply of the first one whose query does not fail, beginning with those that
        // were believed so far.
        Mono<?> firstInOrder = Flux.concat(counted).next();
        return Mono.firstWithSignal(Mono.when(replies), majority, firstInOrder)
                .then(MultiServerReplyCollector.collectWithGracePeriod(replies, GRACE_PERIOD))
                .map(replied -> votes.candidates(sentinels))
                .filter(candidates -> !candidates.isEmpty())
                .switchIfEmpty(Mono.error(() -> noPrimary(failures)));
    }

    /** A placeholder does not delay a reconnect, because the last primary is tried before it. */
    private boolean isDoubtful(SentinelReport report) {
        return report.looksStray() && votes.lastPrimary()
                .map(last -> report.mayHaveReachedPrimary() && !report.agreesWith(last)).orElse(true);
    }

    private Mono<SentinelReport> querySentinel(RedisURI sentinel, Duration timeout) {
        return SentinelConnection.withConnection(client, uri, sentinel, timeout, open -> open.queryPrimaryState()
                        .onErrorResume(RedisCommandExecutionException.class,
                                rejection -> open.queryAnnouncedAddress().switchIfEmpty(Mono.error(rejection))))
                .single()
                .doOnNext(report -> votes.put(sentinel, report))
                .doOnError(failure -> votes.onQueryFailed(sentinel));
    }

    private RedisConnectionException noPrimary(List<Throwable> failures) {
        RedisConnectionException all = ConnectFailures.combine(failures);
        return new RedisConnectionException(Sockets.displayNameOf(uri) + " cannot be found through the "
                + "Sentinels " + uri.getSentinels().stream().map(Sockets::displayNameOf).toList()
                + ". Check that name, their addresses and their own password: " + all.getMessage(),
                failures.size() == 1 ? failures.get(0) : all);
    }
}
