package io.redislock.reactor.internal.lettuce.connection;

import io.redislock.reactor.internal.lettuce.loop.EventLoopWatchdog;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * Keeps trying to open a new connection to Redis, at random intervals, while the existing one is stuck. A connection is
 * stuck if it is waiting for replies, and either its server is silent or its event loop is blocked. The same attempts
 * are made when there is no open connection, or when the server rejects writes.
 *
 * <p>An attempt to connect may hang, and so may Lettuce's own reconnect. The next attempt therefore starts without
 * waiting for either to end.
 */
final class StuckConnectionReconnector {

    /**
     * The delay before the first attempt to open another connection. It leaves time for Lettuce's own immediate
     * reconnect, and for a slow server to answer after all.
     */
    static final Duration FIRST_ATTEMPT_DELAY = Duration.ofMillis(250);

    /**
     * How long the server may send no reply to unanswered commands before reconnecting starts. It is not shorter
     * because another client's slow command can block a healthy server. After a false alarm, the next reply stops the
     * reconnecting.
     */
    private static final Duration MAX_SILENCE = Duration.ofMillis(500);
    private static final Duration MIN_ATTEMPT_INTERVAL = Duration.ofMillis(250);
    /**
     * The upper bound of the interval between attempts to connect. The interval is random, so that the processes that a
     * failover has cut off do not all reconnect at the same moment.
     */
    private static final Duration MAX_ATTEMPT_INTERVAL = Duration.ofSeconds(1);
    /**
     * The maximum number of attempts to connect that run at once. Attempts overlap when the server does not respond,
     * because the next attempt starts before the previous one has timed out. An attempt lasts especially long if
     * {@link AdaptiveConnectTimeout} has given it an extended timeout.
     */
    private static final int MAX_CONCURRENT_ATTEMPTS = 5;
    /**
     * The length of one step in the pause between attempts to connect. The pause is a chain of short timer delays, so
     * that it grows when the process is short of CPU. Otherwise attempts would pile up in an overloaded process.
     *
     * <p>Linux throttles a container by freezing it for part of every 100 ms. A step that is due during a freeze ends
     * late, which lengthens the pause. Keep this value well below 100 ms, because a longer step could span a whole
     * freeze and still end on time.
     */
    private static final Duration TICK_PERIOD = Duration.ofMillis(20);

    private static final AsyncLogger LOG =
            AsyncLogger.of("io.redislock.reactor.internal.lettuce.connection.ConnectionMonitor");

    private final Mono<?> connectAttempt;
    private final BooleanSupplier awaitsReplies;
    private final BooleanSupplier connected;
    private final OutageReporter outages = new OutageReporter(TimeSource.SYSTEM, LOG, "{}",
            "Redis can be reached again", key -> this);
    private final TimeSource time;
    private final AtomicBoolean checkScheduled = new AtomicBoolean();
    /** Whether a reply has been read since the last check for silence. */
    private volatile boolean replyReadSinceCheck;
    private volatile @Nullable Disposable reconnectTask;
    private volatile @Nullable String reconnectReason;
    private volatile @Nullable String lastFailure;
    /** Whether the last attempt to connect may have failed only because the server is paused. */
    private volatile boolean serverMayBePaused;
    /**
     * Whether the last attempt to connect failed because the connection factory was stopped. The factory may have been
     * restarted since, so calls wait for the next attempt instead of failing at once.
     */
    private volatile boolean failureMayHaveEnded;
    private volatile long reconnectStartNanos;

    /**
     * Creates a reconnector that is idle at first.
     *
     * @param connectAttempt makes one attempt to open a new connection. On success, it must itself tell this object to
     *     stop further attempts.
     * @param awaitsReplies tells whether the connection in use has commands that are still unanswered
     * @param connected tells whether the connection in use is still open, and its server has not rejected writes
     */
    StuckConnectionReconnector(Mono<?> connectAttempt, BooleanSupplier awaitsReplies, BooleanSupplier connected,
            TimeSource time) {
        this.connectAttempt = connectAttempt;
        this.awaitsReplies = awaitsReplies;
        this.connected = connected;
        this.time = time;
    }

    /**
     * Schedules a check that the server is still answering, unless one is scheduled already. The check repeats every
     * {@link #MAX_SILENCE} while commands are unanswered, and starts reconnecting if no reply came in that time.
     */
    void ensureSilenceCheckScheduled() {
        if (!checkScheduled.get() && checkScheduled.compareAndSet(false, true)) {
            replyReadSinceCheck = false;
            time.schedule(this::reconnectIfServerSilent, MAX_SILENCE);
        }
    }

    void onReplyRead() {
        // Write the volatile field only if it changes, because this runs for every reply and a read is cheaper.
        if (!replyReadSinceCheck) {
            replyReadSinceCheck = true;
        }
    }

    private void reconnectIfServerSilent() {
        boolean silent = !replyReadSinceCheck;
        // Clear checkScheduled before looking for unanswered commands. In the opposite order, a command that is sent
        // between the two steps would be missed here, and would not schedule a check of its own either.
        checkScheduled.set(false);
        if (awaitsReplies.getAsBoolean()) {
            if (silent) {
                startReconnecting("Redis does not answer", FIRST_ATTEMPT_DELAY);
            }
            ensureSilenceCheckScheduled();
        }
    }

    /**
     * Called when the connection's event loop is blocked. If the connection is waiting for replies, starts reconnecting
     * at once, because a new connection may get a different event loop.
     */
    void reconnectIfAwaitingReplies() {
        if (awaitsReplies.getAsBoolean()) {
            startReconnecting(EventLoopWatchdog.BLOCKED_MESSAGE, Duration.ZERO);
        }
    }

    /** Starts the repeated attempts to open another connection, unless they are running already. */
    synchronized void startReconnecting(String why, Duration firstPause) {
        if (reconnectTask != null) {
            return;
        }
        reconnectReason = why;
        reconnectStartNanos = time.nanoTime();
        Disposable.Swap attempts = Disposables.swap();
        // Set reconnectTask before subscribing. The first attempt needs to see it, and may begin on the timer's thread
        // before subscribe() returns.
        reconnectTask = attempts;
        attempts.update(delayInShortSteps(firstPause)
                .concatWith(Mono.defer(() -> delayInShortSteps(randomAttemptInterval())).repeat())
                .onBackpressureDrop()
                .flatMap(tick -> connectAttempt.doOnError(this::recordConnectFailure).onErrorComplete().then(),
                        MAX_CONCURRENT_ATTEMPTS)
                .subscribe());
    }

    /**
     * Waits for the given time as a chain of short timer delays. When the process is short of CPU, each delay ends
     * late, so the whole wait grows. That is intended: it keeps attempts to connect from piling up in an overloaded
     * process.
     */
    private Mono<Long> delayInShortSteps(Duration pause) {
        long ticks = pause.dividedBy(TICK_PERIOD);
        return ticks == 0 ? time.delay(pause) : time.delay(TICK_PERIOD).repeat(ticks - 1).last();
    }

    private static Duration randomAttemptInterval() {
        return Duration.ofMillis(
                ThreadLocalRandom.current().nextLong(MIN_ATTEMPT_INTERVAL.toMillis(), MAX_ATTEMPT_INTERVAL.toMillis()));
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

    /**
     * Records that Redis is reachable, and stops trying to replace the stuck connection. Returns false if this class
     * was not trying to replace it.
     */
    synchronized boolean markReachableAndStopReconnecting() {
        outages.onConnected();
        return cancelCurrentReconnectAttempts();
    }

    /** Stops the attempts to open another connection. Returns false if none were being made. */
    synchronized boolean cancelCurrentReconnectAttempts() {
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

    /**
     * Returns why reconnecting began, followed by the error of the last failed attempt, if any. Returns {@code null} if
     * no reconnect is in progress.
     */
    synchronized @Nullable String reconnectReason() {
        return lastFailure == null ? reconnectReason : reconnectReason + ". " + lastFailure;
    }

    /**
     * Returns whether the reason for reconnecting has been logged already, either after a failed attempt to connect or
     * by {@link EventLoopWatchdog}.
     */
    boolean isReasonLogged() {
        return lastFailure != null || EventLoopWatchdog.BLOCKED_MESSAGE.equals(reconnectReason);
    }

    /**
     * Returns the error of the last failed attempt to connect, so that a call can fail at once instead of waiting for
     * Redis. Returns {@code null} if the call should wait instead. It should wait in three cases:
     * <ul>
     * <li>No attempt has failed.
     * <li>The attempt failed because the connection factory was stopped. The factory may be running again by now.
     * <li>The server might be paused rather than down, for example because the attempt timed out. This case applies
     *     only until reconnecting has lasted for {@code timeout}.
     * </ul>
     */
    @Nullable String reasonToFailFast(Duration timeout) {
        String last = lastFailure;
        return last != null && (failureMayHaveEnded || serverMayBePaused
                && time.nanoTime() - reconnectStartNanos < timeout.toNanos())
                ? null : last;
    }
}
