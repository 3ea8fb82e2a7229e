package io.redislock.reactor.internal.lettuce.connection;

import io.redislock.reactor.internal.lettuce.loop.EventLoopWatchdog;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Makes {@link OverlappingAttempts} at a new connection to Redis while the existing one is stuck. A connection is
 * stuck if it is waiting for replies, and either its server is silent or its event loop is blocked. The same attempts
 * are made when there is no open connection, or when the server rejects writes. They do not wait for Lettuce's own
 * reconnect, which may hang.
 */
final class StuckConnectionReconnector {

    /** Leaves time for Lettuce's own immediate reconnect, and for a slow server to answer after all. */
    static final Duration FIRST_ATTEMPT_DELAY = Duration.ofMillis(250);

    /**
     * This is not shorter, because another client's slow command can block a healthy server. After a false alarm, the
     * next reply stops the reconnecting.
     */
    private static final Duration MAX_SILENCE = Duration.ofMillis(500);

    /** Equals the default command timeout. A longer one does not count, or calls would pile up for as long. */
    private static final Duration SHORT_OUTAGE = Duration.ofSeconds(2);

    private final Mono<?> connectAttempt;
    private final BooleanSupplier awaitsReplies;
    private final BooleanSupplier connected;
    private final OutageReporter outages = new OutageReporter(TimeSource.SYSTEM, LOG, "{}",
            "Redis can be reached again", key -> this);
    private final TimeSource time;
    private final AtomicBoolean checkScheduled = new AtomicBoolean();
    private volatile boolean replyReadSinceCheck;
    private volatile @Nullable Disposable reconnectTask;
    private volatile @Nullable String reconnectReason;
    private volatile @Nullable String lastFailure;
    private volatile boolean serverMayBePaused;
    /** The last attempt to connect found the connection factory stopped, but it may have been restarted since. */
    private volatile boolean failureMayHaveEnded;
    private volatile long reconnectStartNanos;

    /**
     * The reconnector is idle at first.
     *
     * @param connectAttempt must itself stop the reconnecting when it succeeds
     * @param connected tells whether the connection in use is still open, and its server has not rejected writes
     */
    StuckConnectionReconnector(Mono<?> connectAttempt, BooleanSupplier awaitsReplies, BooleanSupplier connected,
            TimeSource time) {
        this.connectAttempt = connectAttempt;
        this.awaitsReplies = awaitsReplies;
        this.connected = connected;
        this.time = time;
    }

    /** The check repeats every {@link #MAX_SILENCE} while commands are unanswered. */
    void ensureSilenceCheckScheduled() {
        if (!checkScheduled.get() && checkScheduled.compareAndSet(false, true)) {
            replyReadSinceCheck = false;
            time.schedule(this::reconnectIfServerSilent, MAX_SILENCE);
        }
    }

    void onReplyRead() {
        // This runs for every reply, and a volatile read is cheaper than a write.
        if (!replyReadSinceCheck) {
            replyReadSinceCheck = true;
        }
    }

    private void reconnectIfServerSilent() {
        boolean silent = !replyReadSinceCheck;
        // Clear checkScheduled before looking for unanswered commands. Otherwise a command that is sent in between
        // would be missed here, and would not schedule a check of its own either.
        checkScheduled.set(false);
        if (awaitsReplies.getAsBoolean()) {
            if (silent) {
                startReconnecting("Redis does not answer", FIRST_ATTEMPT_DELAY);
            }
            ensureSilenceCheckScheduled();
        }
    }

    /** Called when the event loop is blocked. There is no delay, because a new connection may get another loop. */
    void reconnectIfAwaitingReplies() {
        if (awaitsReplies.getAsBoolean()) {
            startReconnecting(EventLoopWatchdog.BLOCKED_MESSAGE, Duration.ZERO);
        }
    }

    synchronized void startReconnecting(String why, Duration firstPause) {
        if (reconnectTask != null) {
            return;
        }
        reconnectReason = why;
        reconnectStartNanos = time.nanoTime();
        Disposable.Swap attempts = Disposables.swap();
        // The first attempt needs to see this field, and may begin on the timer before subscribe() returns.
        reconnectTask = attempts;
        attempts.update(OverlappingAttempts.repeat(connectAttempt.doOnError(this::recordConnectFailure), firstPause,
                time));
    }

    private synchronized void recordConnectFailure(Throwable cause) {
        if (reconnectTask == null) {
            return;
        }
        String message = "Redis cannot be reached: " + ConnectFailures.describe(cause,
                ConnectFailures.rootCauseOf(cause));
        outages.onConnectFailure(message);
        serverMayBePaused = connected.getAsBoolean() || ConnectFailures.isServerUnresponsive(cause);
        failureMayHaveEnded = cause instanceof ConnectFailures.NoClientException;
        lastFailure = message;
    }

    /** Stops reconnecting, and returns false if no reconnect was in progress. */
    synchronized boolean markReachable() {
        outages.onConnected();
        return stopReconnecting();
    }

    /** Returns false if no reconnect was in progress. */
    synchronized boolean stopReconnecting() {
        Disposable ended = reconnectTask;
        reconnectTask = null;
        reconnectReason = null;
        lastFailure = null;
        if (ended == null) {
            return false;
        }
        ended.dispose();
        return true;
    }

    void clearLastFailure() {
        lastFailure = null;
    }

    boolean isReconnecting() {
        return reconnectTask != null;
    }

    /** Returns {@code null} if no reconnect is in progress. */
    synchronized @Nullable String reconnectReason() {
        return lastFailure == null ? reconnectReason : reconnectReason + ". " + lastFailure;
    }

    /** A failed attempt to connect logs its reason, and {@link EventLoopWatchdog} logs a blocked loop. */
    boolean isReasonLogged() {
        return lastFailure != null || EventLoopWatchdog.BLOCKED_MESSAGE.equals(reconnectReason);
    }

    boolean isOutageYoung(Duration timeout) {
        return time.nanoTime() - reconnectStartNanos < Math.min(timeout.toNanos(), SHORT_OUTAGE.toNanos());
    }

    /**
     * Returns the error of the last failed attempt to connect, or {@code null} if a call should wait for Redis instead
     * of failing at once. A server that may only be paused is waited for until reconnecting has lasted {@code timeout}.
     */
    @Nullable String reasonToFailFast(Duration timeout) {
        String last = lastFailure;
        return last != null && (failureMayHaveEnded || serverMayBePaused
                && time.nanoTime() - reconnectStartNanos < timeout.toNanos())
                ? null : last;
    }
}
