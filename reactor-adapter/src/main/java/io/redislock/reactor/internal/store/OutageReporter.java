package io.redislock.reactor.internal.store;

import com.google.errorprone.annotations.concurrent.GuardedBy;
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
     * The kinds are ordered by how much of Redis must work for a call to succeed. An outage ends only when a call
     * succeeds whose kind ranks at least as high as every kind that has failed. For example, a Redis that is out of
     * memory fails every {@code WRITE}, but still answers a {@code QUERY}.
     */
    public enum CallKind { QUERY, RENEW_OR_RELEASE, ATTEMPT, WRITE }

    private static final Duration WARNING_INTERVAL = Duration.ofMinutes(1);
    private static final int MAX_CAUSES_PER_INTERVAL = 8;
    private static final int MAX_REMEMBERED_CAUSES = 64;
    private static final int NOT_FAILING = Integer.MAX_VALUE;

    /** Matches keys, numbers and addresses, which are removed so that messages with the same cause are equal. */
    private static final Pattern VARIABLE_DETAILS = Pattern.compile("'[^']*'|\"[^\"]*\"|(?<!\\S)[^\\s\\d]*+\\d\\S*");
    /**
     * Matches the arguments that Redis quotes in its error for an unknown command. They include the owner value, with
     * which a reader of the log could release the lock.
     */
    private static final Pattern QUOTED_ARGUMENTS =
            Pattern.compile(", with args beginning with:.*(?=" + Pattern.quote(Unavailable.NEEDS_SCRIPTS) + ")");

    private final TimeSource time;
    private final AsyncLogger log;
    private final String warningFormat;
    private final String recoveryMessage;
    private final PerSubjectThrottle warningLimit;
    private final Function<String, ?> serverOf;
    private final OutageAges ages;

    /** The highest kind that has failed in this outage. Successful calls read it without synchronizing. */
    private volatile int failingKindOrdinal = NOT_FAILING;
    /** The key of the latest failed call. On a Cluster, only a success on that key's server ends the outage. */
    private volatile String failedKey = "";

    /** The causes that were logged since the last recovery. */
    @GuardedBy("this")
    private final Set<String> loggedCauses = new HashSet<>();
    @GuardedBy("this")
    private @Nullable Outage lastOutage;
    /** A repeated message reuses {@link #lastCause}, so that a flood of equal failures stays cheap. */
    @GuardedBy("this")
    private String lastMessage = "";
    @GuardedBy("this")
    private String lastCause = "";
    @GuardedBy("this")
    private boolean closed;

    /** @param warningFormat has one placeholder, for the cause */
    public OutageReporter(TimeSource time, AsyncLogger log, String warningFormat, String recoveryMessage,
            Function<String, ?> serverOf) {
        this.time = time;
        this.log = log;
        this.warningFormat = warningFormat;
        this.recoveryMessage = recoveryMessage;
        this.serverOf = serverOf;
        this.ages = new OutageAges(time, serverOf);
        this.warningLimit = new PerSubjectThrottle(time, WARNING_INTERVAL, MAX_CAUSES_PER_INTERVAL);
    }

    public static OutageReporter forLocks(TimeSource time, Function<String, ?> serverOf) {
        return new OutageReporter(time, AsyncLogger.LOG, "Locks are unavailable: {}", "Locks are available again",
                serverOf);
    }

    public <T> Mono<T> recordOutcomeOf(CallKind kind, String key, Mono<T> outcome) {
        return outcome.doOnNext(value -> onSuccess(kind, key)).doOnError(failure -> onFailure(kind, key, failure));
    }

    /** Errors other than a {@link StoreFailure}, such as that of a call after closing, do not indicate an outage. */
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

    public OutageAges ages() {
        return ages;
    }

    public void onSuccess(CallKind kind, String key) {
        if (kind != CallKind.QUERY) { // a server that takes no writes may answer queries
            ages.onSuccess(key);
        }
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

    /** Returns true only if the outage has now ended and a warning was logged for it. */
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

    /** Any later failure is caused by closing the connection, and is not an outage. */
    public synchronized void stopRecordingFailures() {
        closed = true;
    }

    private Instant now() {
        return Instant.ofEpochMilli(time.wallMillis());
    }
}
