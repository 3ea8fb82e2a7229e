package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;
import reactor.core.publisher.Timed;
import reactor.util.context.ContextView;

/**
 * Starts attempts to connect without waiting for earlier ones to end. A server that is distant and one that will never
 * answer, such as the dead target of a load balancer, look the same until a timeout. So no single timeout suits both.
 *
 * <p>The pauses between attempts grow when the process is short of CPU, or their handshakes would slow each other down.
 */
public final class OverlappingAttempts {

    private static final Duration MIN_INTERVAL = Duration.ofMillis(250);
    /** The interval is random, so that the processes that a failover has cut off do not all reconnect at once. */
    private static final Duration MAX_INTERVAL = Duration.ofSeconds(1);
    private static final int MAX_CONCURRENT_ATTEMPTS = 5;

    private OverlappingAttempts() {
    }

    /** Repeats the attempt, whatever its outcome, until the result is disposed of, which cancels those under way. */
    static Disposable repeat(Mono<?> attempt, Duration firstPause, TimeSource time) {
        return time.delayInShortSteps(firstPause)
                .concatWith(Mono.defer(() -> time.delayInShortSteps(randomInterval(time))).repeat())
                .onBackpressureDrop()
                .flatMap(tick -> attempt.onErrorComplete().then(), MAX_CONCURRENT_ATTEMPTS)
                .subscribe();
    }

    private static Duration randomInterval(TimeSource time) {
        return Duration.ofMillis(time.random().nextLong(MIN_INTERVAL.toMillis(), MAX_INTERVAL.toMillis()));
    }

    /**
     * Opens a connection for WAIT or Pub/Sub, and emits it with the time that its own attempt has taken. While the
     * first attempt is slow, extra ones start beside it, and the earliest connection wins. Only the first attempt's
     * failure counts, because it has the longer timeout. A cancel stops the attempts, and closes a late connection.
     *
     * @param first must close its connection if it is cancelled, and so must {@code extra}
     */
    public static Mono<Timed<StatefulRedisConnection<String, String>>> connect(
            Mono<StatefulRedisConnection<String, String>> first, Mono<StatefulRedisConnection<String, String>> extra) {
        return new MonoDiscardOnCancel<>(() -> new Race(first, extra, Disposables.composite(), new AtomicBoolean()),
                null);
    }

    private record Race(Mono<StatefulRedisConnection<String, String>> first,
            Mono<StatefulRedisConnection<String, String>> extra, Disposable.Composite attempts, AtomicBoolean decided)
            implements MonoDiscardOnCancel.Source<Timed<StatefulRedisConnection<String, String>>> {

        @Override
        public Mono<Timed<StatefulRedisConnection<String, String>>> run() {
            return Mono.create(outcome -> {
                if (!attempts.isDisposed()) {
                    attempts.add(repeat(offerTo(outcome, extra), MAX_INTERVAL, TimeSource.SYSTEM));
                    attempts.add(offerTo(outcome, first).doOnError(failure -> {
                        if (tryDecide()) {
                            outcome.error(failure);
                        }
                    }).onErrorComplete().subscribe());
                }
            });
        }

        private Mono<?> offerTo(MonoSink<Timed<StatefulRedisConnection<String, String>>> outcome,
                Mono<StatefulRedisConnection<String, String>> attempt) {
            return attempt.timed().doOnNext(opened -> {
                if (tryDecide()) {
                    outcome.success(opened);
                } else {
                    Sockets.closeConnection(opened.get());
                }
            });
        }

        private boolean tryDecide() {
            attempts.dispose();
            return decided.compareAndSet(false, true);
        }

        @Override
        public void cancelled() {
            attempts.dispose();
        }

        @Override
        public void abandon(Timed<StatefulRedisConnection<String, String>> opened, ContextView context) {
            Sockets.closeConnection(opened.get());
        }
    }
}
