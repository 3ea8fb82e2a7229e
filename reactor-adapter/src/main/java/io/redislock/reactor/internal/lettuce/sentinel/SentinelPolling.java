package io.redislock.reactor.internal.lettuce.sentinel;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.reactor.internal.lettuce.socket.HiddenField;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiFunction;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Polls each Sentinel for its epoch, over a connection that stays open. Subscribing to its events is not an option,
 * because the ACL rules that {@code docs/operating.md} recommends do not allow it. A Sentinel that does not answer is
 * retried without limit, because it may later be the only one to report a failover.
 */
public final class SentinelPolling {

    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);
    private static final Duration SENTINEL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration RETRY_DELAY_AFTER_REJECTION = Duration.ofSeconds(30);
    private static final Duration WARNING_INTERVAL = Duration.ofMinutes(1);
    /** Limits the wait for the Sentinel connections to close, because one on a blocked event loop never does. */
    private static final Duration CLOSE_TIMEOUT = Duration.ofMillis(500);

    private final RedisClient client;
    private final RedisURI uri;
    private final SentinelVotes votes;
    private final BiFunction<SentinelConnection, SentinelReport, Mono<?>> onReport;
    private final BooleanSupplier clientShutDown;
    /** The most recent connection to each Sentinel, by the Sentinel's index in the URI. */
    private final Map<Integer, SentinelConnection> connections = new ConcurrentHashMap<>();

    public SentinelPolling(RedisClient client, RedisURI uri, SentinelVotes votes,
            BiFunction<SentinelConnection, SentinelReport, Mono<?>> onReport) {
        this.client = client;
        this.uri = uri;
        this.votes = votes;
        this.onReport = onReport;
        this.clientShutDown = HiddenField.shutdownOf(client);
    }

    /** Polls until the result is subscribed to, or the client is shut down. */
    public Mono<Void> start(Runnable onEnd) {
        Disposable polling = Flux.range(0, uri.getSentinels().size())
                .flatMap(index -> new Poller(index).pollUntilShutdown(), Integer.MAX_VALUE)
                .doFinally(end -> onEnd.run())
                .subscribe();
        return Mono.defer(() -> stop(polling));
    }

    /** Waits for the connections, because Lettuce warns if the client is shut down while one is still closing. */
    private Mono<Void> stop(Disposable polling) {
        polling.dispose();
        return Flux.fromIterable(connections.values()).flatMap(SentinelConnection::close).then()
                .take(CLOSE_TIMEOUT, TimeSource.SYSTEM.timerScheduler());
    }

    private final class Poller {

        private final int index;
        private final RedisURI address;
        private final FailedFeatureRetryBackoff retryPause = new FailedFeatureRetryBackoff(TimeSource.SYSTEM,
                POLL_INTERVAL, SENTINEL_TIMEOUT);
        private final PerSubjectThrottle warningLimit = new PerSubjectThrottle(TimeSource.SYSTEM, WARNING_INTERVAL, 1);
        private volatile boolean warned;

        Poller(int index) {
            this.index = index;
            this.address = uri.getSentinels().get(index);
        }

        Flux<?> pollUntilShutdown() {
            return SentinelConnection.withConnection(client, uri, address, SENTINEL_TIMEOUT,
                    this::pollWhileOpen)
                    .onErrorResume(failure -> TimeSource.SYSTEM.delay(onPollFailed(failure)))
                    .repeat(() -> !clientShutDown.getAsBoolean());
        }

        /** The connection outlasts the rejections between an operator's REMOVE and MONITOR, to show the change. */
        private Flux<Long> pollWhileOpen(SentinelConnection sentinel) {
            connections.put(index, sentinel);
            AtomicReference<@Nullable SentinelReport> previous = new AtomicReference<>();
            return sentinel.queryPrimaryState()
                    .flatMap(report -> {
                        votes.putPolled(address, report, previous.getAndSet(report));
                        votes.warnOfLastingDisagreement();
                        return onReport.apply(sentinel, report);
                    })
                    .doOnSuccess(any -> resetBackoffAndLogRecovery())
                    .onErrorResume(failure -> previous.get() != null && SentinelConnection.isUnmonitored(failure),
                            rejection -> Mono.fromRunnable(() -> onPollFailed(rejection)))
                    .then(TimeSource.SYSTEM.delay(POLL_INTERVAL))
                    .repeat(sentinel::isOpen);
        }

        private void resetBackoffAndLogRecovery() {
            retryPause.onSuccess();
            if (warned) {
                warned = false;
                LOG.info("The Sentinel at {} answers again", Sockets.displayNameOf(address));
            }
        }

        /**
         * Returns the pause before the next poll. A poll that is denied or unsupported is repeated after 30 seconds,
         * and is not logged here. Any other failure is logged only from the second in a row, because a single one may
         * be just a quick restart of the Sentinel.
         */
        private Duration onPollFailed(Throwable failure) {
            votes.onPollFailed(address);
            if (RedisErrorKind.of(failure).isUnsupportedOrDenied()) {
                return RETRY_DELAY_AFTER_REJECTION;
            }
            votes.onQueryFailed(address);
            String name = Sockets.displayNameOf(address);
            if (retryPause.hasLastTryFailed() && !clientShutDown.getAsBoolean() && warningLimit.tryAcquire(name)) {
                warned = true;
                LOG.warn("The Sentinel at {} cannot be polled, so it cannot tell the locks of a failover: {}", name,
                        ConnectFailures.describe(failure));
            }
            return retryPause.onFailure();
        }
    }
}
