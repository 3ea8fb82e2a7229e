package io.redislock.reactor.internal.store;

import io.redislock.Outage;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * Logs why calls fail, and remembers the last outage. Each cause is logged once, however long it lasts, and the
 * recovery is logged once too. A cause that keeps coming back is logged at most once a minute.
 */
public final class OutageReporter {

    /**
     * The kinds of call to Redis, ordered by how much of Redis must work for the call to succeed. An outage ends only
     * when a call succeeds whose kind ranks at least as high as every kind that has failed.
     *
     * <p>For example, a Redis that is out of memory fails every {@code WRITE}, but still answers a {@code QUERY}. A
     * successful query therefore must not end that outage.
     */
    public enum CallKind { QUERY, RENEW_OR_RELEASE, ATTEMPT, WRITE }

    private static final Duration WARNING_INTERVAL = Duration.ofMinutes(1);
    private static final int MAX_CAUSES_PER_INTERVAL = 8;
    private static final int MAX_REMEMBERED_CAUSES = 64;
    private static final int NOT_FAILING = Integer.MAX_VALUE;

    /**
     * Matches the keys, numbers and addresses in a failure's message. They are removed before messages are compared, so
     * that failures with the same cause are logged only once.
     */
    private static final Pattern VARIABLE_DETAILS = Pattern.compile("'[^']*'|\"[^\"]*\"|(?<!\\S)[^\\s\\d]*+\\d\\S*");
    /**
     * Matches the arguments that Redis quotes in its error for an unknown command. They are removed from the message,
     * because they include the value of the lock's key, with which a reader of the log could release the lock.
     */
    private static final Pattern QUOTED_ARGUMENTS =
            Pattern.compile(", with args beginning with:.*(?=" + Pattern.quote(Unavailable.NEEDS_SCRIPTS) + ")");

    private final TimeSource time;
    private final AsyncLogger log;
    private final String warningFormat;
    private final String recoveryMessage;
    private final PerSubjectThrottle warningLimit;
    private final Function<String, ?> serverOf;

    /**
     * The ordinal of the most demanding kind of call that has failed in this outage, or {@link #NOT_FAILING}.
     * {@code CallKind} is ordered from the least demanding (queries) to the most demanding (writes). The success of a
     * less demanding call does not end the outage: Redis may answer queries while writes still fail.
     *
     * <p>The field is volatile so that successful calls can check it without synchronizing.
     */
    private volatile int failingKindOrdinal = NOT_FAILING;
    /** The key of the latest failed call. On a Cluster, only a success on that key's server ends the outage. */
    private volatile String failedKey = "";

    /** The causes that were logged since the last recovery. */
    private final Set<String> loggedCauses = new HashSet<>();
    private @Nullable Outage lastOutage;
    /**
     * The message of the latest failure. Regular expressions strip keys, numbers and addresses from it to produce
     * {@link #lastCause}. If the next failure has the same message, that result is reused, so a flood of equal failures
     * stays cheap.
     */
    private String lastMessage = "";
    private String lastCause = "";
    private boolean closed;

    /**
     * @param warningFormat the format of the warning about a failure, with one placeholder for the cause
     * @param recoveryMessage the line that is logged when the outage ends
     * @param serverOf maps a key to an object that identifies the server now responsible for that key
     */
    public OutageReporter(TimeSource time, AsyncLogger log, String warningFormat, String recoveryMessage,
            Function<String, ?> serverOf) {
        this.time = time;
        this.log = log;
        this.warningFormat = warningFormat;
        this.recoveryMessage = recoveryMessage;
        this.serverOf = serverOf;
        this.warningLimit = new PerSubjectThrottle(time, WARNING_INTERVAL, MAX_CAUSES_PER_INTERVAL);
    }

    public static OutageReporter forLocks(TimeSource time, Function<String, ?> serverOf) {
        return new OutageReporter(time, AsyncLogger.of("io.redislock.reactor.ReactiveRedisLocks"),
                "Locks are unavailable: {}", "Locks are available again", serverOf);
    }

    /** Returns the given {@code Mono}, with its value recorded as a success and its error as a failure. */
    public <T> Mono<T> recordOutcomeOf(CallKind kind, String key, Mono<T> outcome) {
        return outcome.doOnNext(value -> onSuccess(kind, key)).doOnError(failure -> onFailure(kind, key, failure));
    }

    /**
     * Records the failure of a call if it is a {@link StoreFailure}. Other errors, such as the error for a call after
     * closing, do not indicate an outage and are ignored.
     */
    public void onFailure(CallKind kind, String key, Throwable failure) {
        if (failure instanceof StoreFailure storeFailure) {
            failedKey = key;
            onFailure(kind, String.valueOf(storeFailure.getMessage()), !storeFailure.isLogged());
        }
    }

    public void onConnectFailure(String reason) {
        onFailure(CallKind.WRITE, reason, true);
    }

    private void onFailure(CallKind kind, String reason, boolean shouldLog) {
        String text;
        synchronized (this) {
            if (closed) {
                return;
            }
            if (lastOutage != null && reason.equals(lastMessage)) {
                text = lastOutage.cause();
            } else {
                text = WireText.line(QUOTED_ARGUMENTS.matcher(reason).replaceFirst(""));
                lastMessage = reason;
                lastCause = VARIABLE_DETAILS.matcher(text).replaceAll("");
            }
            lastOutage = new Outage(text, now(), Optional.empty());
            failingKindOrdinal = failingKindOrdinal == NOT_FAILING ? kind.ordinal()
                    : Math.max(failingKindOrdinal, kind.ordinal());
            if (!shouldLog || loggedCauses.contains(lastCause) || !warningLimit.tryAcquire(lastCause)) {
                return;
            }
            if (loggedCauses.size() == MAX_REMEMBERED_CAUSES) {
                loggedCauses.clear();
            }
            loggedCauses.add(lastCause);
        }
        log.warn(warningFormat, text);
    }

    public void onSuccess(CallKind kind, String key) {
        if (kind.ordinal() >= failingKindOrdinal && serverOf.apply(key).equals(serverOf.apply(failedKey))
                && endOutageIfRecovered(kind)) {
            log.info(recoveryMessage);
        }
    }

    public void onConnected() {
        if (endOutageIfRecovered(CallKind.WRITE)) {
            log.info(recoveryMessage);
        }
    }

    /**
     * Ends the current outage, if there is one, after a call of the given kind has succeeded. The outage goes on if a
     * more demanding kind of call has failed: for example, a successful query does not show that writes work again.
     * Returns true if the outage has now ended and a warning was logged for it. The caller then logs the recovery too.
     */
    private synchronized boolean endOutageIfRecovered(CallKind kind) {
        if (kind.ordinal() < failingKindOrdinal || lastOutage == null) {
            return false;
        }
        failingKindOrdinal = NOT_FAILING;
        lastOutage = new Outage(lastOutage.cause(), lastOutage.lastFailure(), Optional.of(now()));
        boolean wasLogged = !loggedCauses.isEmpty();
        loggedCauses.clear();
        return wasLogged;
    }

    public synchronized Optional<Outage> lastOutage() {
        return Optional.ofNullable(lastOutage);
    }

    /** Stops recording failures. Any later failure is caused by closing the connection, and is not an outage. */
    public synchronized void stopRecordingFailures() {
        closed = true;
    }

    private Instant now() {
        return Instant.ofEpochMilli(time.wallMillis());
    }
}
