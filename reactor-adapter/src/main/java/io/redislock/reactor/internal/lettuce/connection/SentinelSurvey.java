package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.connection.SentinelVotes.Choice;
import io.redislock.reactor.internal.operator.MultiServerReplyCollector;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Asks all Sentinels of a URI for their votes before a connection is opened, without waiting for those that hang. */
final class SentinelSurvey {

    private record Reply(RedisURI sentinel, SentinelReport report) {
    }

    /** The extra time for slow Sentinels once enough have replied. */
    private static final Duration GRACE_PERIOD = Duration.ofMillis(250);
    /** How long a majority is awaited before a new primary is accepted from a Sentinel that knows of no other. */
    private static final Duration WAIT_FOR_SECOND_OPINION = Duration.ofSeconds(2);

    final SentinelVotes votes;
    private final RedisClient client;
    private final RedisURI uri;
    private final AtomicInteger attempts = new AtomicInteger();
    /** Unlike the votes, this is kept when all Sentinels stop answering. */
    private volatile Optional<SentinelReport> lastChosen = Optional.empty();

    SentinelSurvey(RedisClient client, RedisURI uri) {
        this.client = client;
        this.uri = uri;
        this.votes = new SentinelVotes(uri.getSentinels().size(), TimeSource.SYSTEM);
    }

    /** Always emits. Even a single Sentinel is queried, because the polls need its epoch to recognize a failover. */
    Mono<Choice> chooseSentinels(Duration timeout) {
        List<RedisURI> sentinels = uri.getSentinels();
        if (sentinels.isEmpty()) {
            return Mono.just(new Choice(sentinels, null));
        }
        List<Mono<Reply>> replies = moveToFront(votes.choose(sentinels).sentinels(), sentinels).stream()
                .map(sentinel -> querySentinel(sentinel, timeout).onErrorComplete().cache())
                .toList();
        // The fastest Sentinel may have missed a failover, so the grace period starts when a majority has replied.
        Mono<Reply> majority = Flux.merge(replies).skip(replies.size() / 2).next();
        // If most Sentinels hang, waiting for a majority would last until their queries time out. The grace period
        // therefore also starts at the reply of the first one whose query does not fail, beginning with those that
        // were believed so far.
        Mono<?> firstInOrder = Flux.concat(replies).next().map(Reply::report)
                .filter(report -> report.peers() == 0 && lastChosen.filter(report::agreesWith).isEmpty())
                .flatMap(alone -> TimeSource.SYSTEM.delay(WAIT_FOR_SECOND_OPINION));
        return Mono.firstWithSignal(majority, firstInOrder)
                .then(MultiServerReplyCollector.collectWithGracePeriod(replies, GRACE_PERIOD,
                        TimeSource.SYSTEM.timerScheduler()))
                .map(this::choose);
    }

    /** Returns the highest epoch that was reported when last connecting, or -1 if none is known. */
    long highestEpoch() {
        return lastChosen.map(SentinelReport::epoch).orElse((long) SentinelReport.UNKNOWN);
    }

    /** Sends no query. The result is empty unless the last choice rests on a settled report. */
    Optional<RedisURI> lastPrimaryUriWithTimeout(Duration timeout) {
        return lastChosen.filter(SentinelReport::isSettled).map(report ->
                RedisURI.builder(uri).withTimeout(timeout).withHost(report.host()).withPort(report.port()).build());
    }

    private Choice choose(List<Reply> replies) {
        List<RedisURI> rotated = new ArrayList<>(uri.getSentinels());
        // Equals alternate in coming first. If the ACL hides their epochs, a stale one could otherwise win every tie.
        Collections.rotate(rotated, -attempts.getAndIncrement());
        Choice choice = votes.choose(moveToFront(replies.stream().map(Reply::sentinel).toList(), rotated));
        if (choice.report() != null) {
            lastChosen = Optional.of(choice.report());
        }
        return choice;
    }

    private static List<RedisURI> moveToFront(List<RedisURI> preferred, List<RedisURI> all) {
        return Stream.concat(all.stream().filter(preferred::contains),
                all.stream().filter(each -> !preferred.contains(each))).toList();
    }

    private Mono<Reply> querySentinel(RedisURI sentinel, Duration timeout) {
        return SentinelConnection.withConnection(client, uri, sentinel, timeout, open -> open.queryPrimaryState()
                        .onErrorResume(failure -> RedisErrorKind.of(failure) == RedisErrorKind.DENIED,
                                denied -> open.queryAnnouncedAddress()))
                .single()
                .doOnNext(report -> votes.put(sentinel, report))
                .doOnError(failure -> votes.onQueryFailed(sentinel))
                .map(report -> new Reply(sentinel, report));
    }
}
