package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisBusyException;
import io.lettuce.core.RedisCommandTimeoutException;
import io.netty.channel.ConnectTimeoutException;
import io.redislock.reactor.internal.store.Outages;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;

/**
 * Tries to connect, at random intervals, until it is ended.
 *
 * <p>Tries overlap, with each other and with Lettuce's own reconnect, so that a silent server holds up nothing. But in
 * a process that is short of processor time, each further handshake slows those under way. So the intervals are counted
 * in ticks of the timer, which stretch while the process is not running.
 */
final class ConnectionSearch {

    private static final Duration SHORTEST_PAUSE = Duration.ofMillis(250);
    /** Random, so that the processes that a failover has cut off do not come back together. */
    private static final Duration LONGEST_PAUSE = Duration.ofSeconds(1);
    /** A try at a silent server takes longer than a pause, and one of them far longer, see {@link ConnectTimeout}. */
    private static final int TRIES_AT_ONCE = 5;
    /** Well below the 100 ms in which Linux hands out a container's CPU quota. */
    private static final Duration TICK = Duration.ofMillis(20);

    private static final Log LOG = Log.of(ConnectionSearch.class).detached();

    private final Mono<?> attempt;
    private final BooleanSupplier connected;
    private final Outages outages = new Outages(Time.SYSTEM, LOG, "{}", "Redis can be reached again", key -> this);
    private final Time time;
    private volatile @Nullable Disposable running;
    private volatile @Nullable String reason;
    private volatile @Nullable String failure;
    /** Whether a pause of the server would explain the failure. */
    private volatile boolean mayBePaused;
    private volatile long beganNanos;

    /**
     * @param attempt connects once; ends this when that has succeeded
     * @param connected whether the present connection may still answer
     */
    ConnectionSearch(Mono<?> attempt, BooleanSupplier connected, Time time) {
        this.time = time;
        this.connected = connected;
        this.attempt = attempt;
    }

    /** @param firstPause before the first try */
    synchronized void begin(String why, Duration firstPause) {
        if (running != null) {
            return;
        }
        reason = why;
        beganNanos = time.nanoTime();
        running = inTicks(firstPause)
                .concatWith(Mono.defer(() -> inTicks(pause())).repeat())
                .onBackpressureDrop()
                .flatMap(tick -> attempt.doOnError(this::failed).onErrorComplete().then(), TRIES_AT_ONCE)
                .subscribe();
    }

    private Mono<Long> inTicks(Duration pause) {
        long ticks = pause.dividedBy(TICK);
        return ticks == 0 ? time.delay(pause) : time.delay(TICK).repeat(ticks - 1).last();
    }

    private static Duration pause() {
        return Duration.ofMillis(
                ThreadLocalRandom.current().nextLong(SHORTEST_PAUSE.toMillis(), LONGEST_PAUSE.toMillis()));
    }

    private synchronized void failed(Throwable cause) {
        if (running == null) {
            return;
        }
        Throwable root = cause;
        while (root.getCause() != null) {
            root = root.getCause();
        }
        String message = Unavailable.UNREACHABLE + ": " + cause.getMessage()
                + (root == cause ? "" : ": " + root.getMessage());
        outages.failed(message);
        mayBePaused = connected.getAsBoolean() || isSilence(cause);
        failure = message;
    }

    private static boolean isSilence(@Nullable Throwable failure) {
        return failure != null && (failure instanceof TimeoutException || failure instanceof ConnectTimeoutException
                || failure instanceof RedisCommandTimeoutException || failure instanceof RedisBusyException
                || isSilence(failure.getCause())
                || Stream.of(failure.getSuppressed()).anyMatch(ConnectionSearch::isSilence));
    }

    /** Redis can be reached. Returns false when there was no search. */
    synchronized boolean succeeded() {
        outages.connected();
        return end();
    }

    /** Returns false when there was no search. */
    synchronized boolean end() {
        Disposable ended = running;
        running = null;
        reason = null;
        failure = null;
        if (ended == null) {
            return false;
        }
        ended.dispose();
        return true;
    }

    void forgetFailure() {
        failure = null;
    }

    boolean isOn() {
        return running != null;
    }

    /** Why it began, and what the last try has said; {@code null} when there is none. */
    synchronized @Nullable String reason() {
        return failure == null ? reason : reason + ". " + failure;
    }

    /**
     * What the last try has said; {@code null} when none has failed since the search began, or there is none, or the
     * server has only been silent for less than the timeout.
     */
    @Nullable String failure(Duration timeout) {
        String last = failure;
        return last != null && mayBePaused && time.nanoTime() - beganNanos < timeout.toNanos() ? null : last;
    }
}
