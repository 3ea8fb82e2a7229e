package io.redislock;

import io.redislock.internal.lease.Expiry;
import io.redislock.internal.lease.NamedExpiry;
import io.redislock.internal.protocol.SharingMode;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * How a lock is acquired and held. Immutable: each call returns a changed copy. The order of calls matters only
 * where one replaces another, as {@link #exclusive()} replaces {@link #readLock()}.
 *
 * <pre>{@code
 * LockOptions nightly = locks.defaults()
 *         .expiry(Duration.ofMinutes(1))
 *         .waitAtMost(Duration.ofSeconds(10));
 * }</pre>
 *
 * <p>A bad value is refused by the call that sets it, with an {@link IllegalArgumentException} that names the argument
 * and the value, or a {@link NullPointerException} that names the argument. Two instances are equal when the same
 * values were set. Equal accessors are not enough: {@link #commandTimeout()}, for instance, depends on the expiry.
 */
public final class LockOptions {

    private static final Duration DEFAULT_WAIT = Duration.ofSeconds(10);
    /** Not zero, whose hash code is that of null. */
    private static final Duration NO_RENEWAL = Duration.ofNanos(-1);
    private static final Duration LONGEST_WORK = Duration.ofHours(1);

    private static final int NO_PERMITS = 0;
    private static final LockOptions DEFAULTS = new LockOptions(new Values());

    static {
        NamedExpiry.install(new NamedExpiry.Access() {
            @Override
            public @Nullable NamedExpiry markOf(LockOptions options) {
                return options.values.namedExpiry;
            }

            @Override
            public LockOptions withoutMark(LockOptions options) {
                return options.with(copy -> copy.namedExpiry = null);
            }
        });
    }

    private final Values values;
    /** Made once, or each lock around work would keep a copy. */
    private final LockOptions aroundWork;

    private LockOptions(Values values) {
        if (values.readLock && values.permits != NO_PERMITS) {
            throw new IllegalArgumentException("permits(" + values.permits + ") and readLock() cannot be combined: "
                    + "a key is either a semaphore or a read-write lock");
        }
        this.values = values;
        this.aroundWork = values.maxHold == null ? maxHold(LONGEST_WORK) : this;
    }

    /**
     * 30 s expiry; a wait of at most 10 s, in which delays grow from 200 ms to 2 s with a jitter of 0.5; 2 s for one
     * round trip.
     *
     * <p>An application may have other defaults for its locks. Options that begin here replace all of them. To change
     * only some, begin with {@code locks.defaults()}.
     *
     * @return the default options of the library
     */
    public static LockOptions defaults() {
        return DEFAULTS;
    }

    /**
     * Names this kind of lock in metrics. Use few names, and never the key.
     *
     * @param metricName not blank; default {@code lock}
     * @return a changed copy
     */
    public LockOptions name(String metricName) {
        Objects.requireNonNull(metricName, "metricName");
        if (metricName.isBlank()) {
            throw new IllegalArgumentException("metricName must not be blank: \"" + metricName + "\"");
        }
        return with(copy -> copy.name = metricName);
    }

    /**
     * How long the key lives on the server unless it is renewed, extended or released.
     *
     * <p>If a call of {@code acquire} names an expiry, even the default one, its handle is a fixed lease, unless
     * {@link #autoRenew(Duration)} is set or a {@code usingWhen} owns the handle. An expiry that comes from the
     * {@code defaults()} of the locks does not count as named. {@link #equals} ignores where the expiry came from.
     *
     * @param expiry at least 3 ms, because 2 ms and 1 % are kept back for clock drift; default 30 s.
     *     Fractions of a millisecond are cut off.
     * @return a changed copy
     */
    public LockOptions expiry(Duration expiry) {
        return with(copy -> {
            copy.expiry = Expiry.ofLease("expiry", expiry);
            copy.namedExpiry = new NamedExpiry(copy.namedExpiry);
        });
    }

    /**
     * How often a busy lock is tried again. Delays start at {@code retryDelay} and double up to
     * {@link #maxRetryDelay(Duration)}, each moved at random by {@link #jitter(double)}.
     *
     * <p>Additional attempts, made because the lock may have become free, do not count. An attempt that is due while
     * other callers in the same process come first is not sent, and counts as busy.
     *
     * @param maxRetries attempts after the first one, not negative; with {@link Long#MAX_VALUE}, the default, only
     *     {@link #waitAtMost(Duration)} bounds the wait
     * @param retryDelay the first delay, positive; default 200 ms
     * @return a changed copy
     */
    public LockOptions retry(long maxRetries, Duration retryDelay) {
        if (maxRetries < 0) {
            throw new IllegalArgumentException("maxRetries must not be negative: " + maxRetries);
        }
        return with(copy -> {
            copy.maxRetries = maxRetries;
            copy.retryDelay = Expiry.positive("retryDelay", retryDelay);
        });
    }

    /**
     * The cap of the backoff. A cap below the first delay has no effect.
     *
     * @param maxRetryDelay positive; default 2 s
     * @return a changed copy
     */
    public LockOptions maxRetryDelay(Duration maxRetryDelay) {
        return with(copy -> copy.maxRetryDelay = Expiry.positive("maxRetryDelay", maxRetryDelay));
    }

    /**
     * The share of a delay by which it is moved at random, so that waiters do not all try at the same moment.
     *
     * @param jitter from 0, none, to 1; default 0.5. Reactor rounds it down to whole percents and milliseconds.
     * @return a changed copy
     */
    public LockOptions jitter(double jitter) {
        if (!(jitter >= 0 && jitter <= 1)) {
            throw new IllegalArgumentException("jitter must be within [0, 1]: " + jitter);
        }
        return with(copy -> copy.jitter = jitter + 0.0); // -0.0 is 0.0, also for equals
    }

    /**
     * Bounds the whole wait. A delay that would pass its end is cut short for one last attempt. An attempt in flight at
     * the end is awaited, and counts if it succeeds.
     *
     * @param waitAtMost zero (one attempt) or more, however long; default 10 s, or none where
     *     {@link #retry(long, Duration)} bounds the retries
     * @return a changed copy
     */
    public LockOptions waitAtMost(Duration waitAtMost) {
        Objects.requireNonNull(waitAtMost, "waitAtMost");
        if (waitAtMost.isNegative()) {
            throw new IllegalArgumentException("waitAtMost must not be negative: " + waitAtMost);
        }
        return with(copy -> copy.waitAtMost = waitAtMost);
    }

    /**
     * Does not wait while the lock is busy: one attempt decides.
     *
     * @return a changed copy
     */
    public LockOptions noWait() {
        return waitAtMost(Duration.ZERO);
    }

    /**
     * How long one round trip to Redis may take before the lock counts as unavailable.
     *
     * @param commandTimeout positive; default 2 s, and never more than the expiry
     * @return a changed copy
     */
    public LockOptions commandTimeout(Duration commandTimeout) {
        return with(copy -> copy.commandTimeout = Expiry.positive("commandTimeout", commandTimeout));
    }

    /**
     * Renews the lease while it is held, at a third of the expiry, until it is released or this time has passed since
     * it was acquired; then it is lost as {@link LockLoss#MAX_HOLD_REACHED}.
     *
     * <p>A lock around work, as {@code withLock} or {@code RedisLock.usingWhen} has it, is renewed by default, for an
     * hour at most. So is a lock that is acquired by itself, unless its call names an {@link #expiry(Duration)}.
     *
     * @param maxHold positive: a bound on work that never ends
     * @return a changed copy
     */
    public LockOptions autoRenew(Duration maxHold) {
        return maxHold(Expiry.positive("maxHold", maxHold));
    }

    /**
     * Never renews the lease, not even around work, which is then cancelled when the expiry is over. A lease that
     * runs out counts as lost, so use {@code take} for a lock that is meant to expire, such as a cooldown.
     *
     * @return a changed copy
     */
    public LockOptions noRenewal() {
        return maxHold(NO_RENEWAL);
    }

    /** {@return these options for a lock around work: renewed for an hour at most, if nothing was said about it} */
    public LockOptions aroundWork() {
        return aroundWork;
    }

    private LockOptions maxHold(Duration longest) {
        return with(copy -> copy.maxHold = longest);
    }

    /**
     * Keeps others out for at least this long since the lock was acquired, however soon it is released: the release
     * then leaves the key to expire at that time, instead of deleting it. For a job that several processes start by
     * their clocks: one whose clock is late finds the lock busy, although the job is over.
     *
     * <p>If the process dies before the release, the key lives for one expiry only, so that another can do the job.
     *
     * @param holdAtLeast zero or more; default zero
     * @return a changed copy
     */
    public LockOptions holdAtLeast(Duration holdAtLeast) {
        Objects.requireNonNull(holdAtLeast, "holdAtLeast");
        return with(copy ->
                copy.holdAtLeast = holdAtLeast.isZero() ? holdAtLeast : Expiry.positive("holdAtLeast", holdAtLeast));
    }

    /**
     * Keeps others out for this long after the release, so after work has completed, failed or been cancelled. Nothing
     * waits for it. For a job with a fixed delay between its runs. It is {@link #holdAtLeast(Duration)} counted from
     * the end, and the later of the two counts. Like that, it is ignored by a call that joins a lease, and does not
     * help if the process dies before the release, or if the key expires, is deleted or is taken over. Both options
     * still apply after a loss as {@link LockLoss#MAX_HOLD_REACHED} or {@link LockLoss#CLOSED}.
     *
     * @param holdAfter zero or more; default zero
     * @return a changed copy
     */
    public LockOptions holdAfter(Duration holdAfter) {
        Objects.requireNonNull(holdAfter, "holdAfter");
        return with(copy -> copy.holdAfter = holdAfter.isZero() ? holdAfter : Expiry.positive("holdAfter", holdAfter));
    }

    /**
     * Mints a fencing token with each acquisition, in the same round trip: a number greater than every earlier one for
     * this key. The destination of a write compares it, and so can refuse a write that comes too late. A lease alone
     * cannot stop a holder that was paused.
     *
     * <p>The last token is kept in a second key, for a day unless the builder says otherwise, and a new token is never
     * below the server's time in microseconds. So tokens still grow after that key was deleted, evicted, or lost by a
     * restart or failover, unless the clock of the next server is behind by more than the time since the last token.
     * Acquisitions of the same key without this option, and by {@code take}, have no token and no place in the order.
     *
     * @return a changed copy
     */
    public LockOptions fenced() {
        return with(copy -> copy.fenced = true);
    }

    /**
     * Lets work that has begun run to its end under the lock when the call is cancelled. Its values are then discarded
     * and its error is logged. A cancel still ends the wait for the lock, and a lost lock still cancels the work.
     * Without this option a cancel, such as that of a {@code timeout}, cancels the work. It affects a lock from
     * {@code acquire} only within {@code RedisLock.usingWhen}.
     *
     * <p>Not for endless streams: after a cancel they run without backpressure until the maximum hold.
     *
     * @return a changed copy
     */
    public LockOptions finishOnCancel() {
        return with(copy -> copy.onCancel = OnCancel.FINISH);
    }

    /**
     * Lets every cancel stop the work, even a client's disconnect or the stop of a {@code @Leader}, which the Spring
     * Boot starter otherwise makes wait for the work. Use it for a long poll or an endless loop. It undoes an earlier
     * {@link #finishOnCancel()}. A cancel that waits for other work, such as the enclosing work, still does not reach
     * this call, and the computation of {@code singleFlight} still finishes.
     *
     * @return a changed copy
     */
    public LockOptions stopOnCancel() {
        return with(copy -> copy.onCancel = OnCancel.STOP);
    }

    /**
     * Acquires one permit of a semaphore: at most this many callers hold the key at a time, across all processes. Each
     * permit is a lease of its own.
     *
     * <p>The limit is not stored. A caller is admitted while there are fewer holders than its own limit, so callers
     * that disagree never exceed the largest of their limits. Permits do not mix with ordinary or read locks on one
     * key: a call that finds the other kind fails with an {@link IllegalStateException}. Not available with Redlock.
     *
     * @param limit from 1 to 1,000
     * @return a changed copy
     */
    public LockOptions permits(int limit) {
        if (limit < 1 || limit > SharingMode.MAX_HOLDERS) {
            throw new IllegalArgumentException("the limit of permits must be within [1, " + SharingMode.MAX_HOLDERS
                    + "]: " + limit);
        }
        return with(copy -> copy.permits = limit);
    }

    /**
     * Acquires the key for reading: up to 1,000 readers hold it at a time, or one writer. The write lock is the
     * ordinary lock on the same key. New readers wait behind a waiting writer.
     *
     * <p>Inside work that holds a read lock on the key, the call joins that lease, as with {@link #reentrant()}. It
     * acquires its own if it needs a stronger lease, has a minimum hold, or either call has its own limit on renewal.
     *
     * <p>A read lock cannot be upgraded: a call for the write lock from work that holds the read lock fails at once
     * with an {@link IllegalStateException}.
     *
     * @return a changed copy
     */
    public LockOptions readLock() {
        return with(copy -> copy.readLock = true);
    }

    /**
     * Acquires the ordinary lock, which has one holder at a time. This is the default; it undoes an earlier
     * {@link #permits(int)} or {@link #readLock()}.
     *
     * @return a changed copy
     */
    public LockOptions exclusive() {
        return with(copy -> {
            copy.permits = NO_PERMITS;
            copy.readLock = false;
        });
    }

    /**
     * Lets a call from inside work that holds the key join that lease, without a command. The work is recognized by
     * its Reactor or coroutine context, or by the thread of {@code withLockCallable} or {@code BlockingLocks}. The key
     * is released after the last of the calls. Parallel branches of the work all join, so they do not exclude each
     * other.
     *
     * <p>The lease must be at least as strong as this call asks for (kind, fencing, replicas), or the call fails at
     * once with an {@link IllegalStateException}. So does a call that is nested in 100 calls that have joined a lease.
     * Without this option a nested call waits like any other, unless both are {@linkplain #readLock() readers}.
     *
     * @return a changed copy
     */
    public LockOptions reentrant() {
        return with(copy -> copy.reentrant = true);
    }

    /**
     * Counts an acquisition or a renewal only once this many replicas have acknowledged it. Otherwise the acquisition
     * is released and fails with a {@link LockUnavailableException}, and the renewal leaves the lock
     * {@link LockState#SUSPECT}. A lock survives a failover only if the promoted replica is among them. Redis counts
     * any replica, so ask for all that the primary has, including those that are never promoted. Not available with
     * Redlock. Replaces an earlier {@link #connectedReplicas()}.
     *
     * @param replicas zero or more; default zero, which does not wait
     * @return a changed copy
     */
    public LockOptions replicas(int replicas) {
        if (replicas < 0) {
            throw new IllegalArgumentException("replicas must not be negative: " + replicas);
        }
        return with(copy -> {
            copy.replicas = replicas;
            copy.connectedReplicas = false;
        });
    }

    /**
     * Like {@link #replicas(int)}, which it replaces, but waits for all replicas that are connected to the primary at
     * the time. Without any, the call goes on, and reports that in the log and to {@link LockListener#unreplicated}.
     * So locks stay available when the only replica dies or is promoted.
     *
     * <p>A primary that is cut off from its replicas also goes on, and a failover loses what it grants. A frozen
     * replica counts, and fails calls, until Redis disconnects it. If Redis refuses {@code WAIT} or does not report its
     * replicas in {@code INFO}, the call fails with a {@link LockUnavailableException}. Not available with Redlock.
     *
     * @return a changed copy
     */
    public LockOptions connectedReplicas() {
        return with(copy -> {
            copy.replicas = 0;
            copy.connectedReplicas = true;
        });
    }

    /** {@return the name in metrics, see {@link #name(String)}} */
    public String name() {
        return values.name;
    }

    /** {@return how long the key lives on the server, see {@link #expiry(Duration)}} */
    public Duration expiry() {
        return values.expiry;
    }

    /** {@return the attempts after the first, see {@link #retry}; {@link Long#MAX_VALUE} when unbounded} */
    public long maxRetries() {
        return values.maxRetries;
    }

    /** {@return the first delay between attempts, see {@link #retry}} */
    public Duration retryDelay() {
        return values.retryDelay;
    }

    /** {@return the longest delay between attempts, see {@link #maxRetryDelay(Duration)}} */
    public Duration maxRetryDelay() {
        return values.maxRetryDelay;
    }

    /** {@return the random share of each delay, see {@link #jitter(double)}} */
    public double jitter() {
        return values.jitter;
    }

    /** {@return the longest wait, see {@link #waitAtMost(Duration)}; empty when only the retries bound it} */
    public Optional<Duration> waitAtMost() {
        return values.waitAtMost == null && values.maxRetries == Long.MAX_VALUE
                ? Optional.of(DEFAULT_WAIT) : Optional.ofNullable(values.waitAtMost);
    }

    /** {@return the smaller of the {@link #commandTimeout(Duration)} that was given and the expiry} */
    public Duration commandTimeout() {
        return values.commandTimeout.compareTo(values.expiry) < 0 ? values.commandTimeout : values.expiry;
    }

    /**
     * {@return how long the lease is renewed, see {@link #autoRenew(Duration)}; empty unless that or
     * {@link #aroundWork()} has set a limit}
     */
    public Optional<Duration> maxHold() {
        return NO_RENEWAL.equals(values.maxHold) ? Optional.empty() : Optional.ofNullable(values.maxHold);
    }

    /** {@return how long others are kept out at least, see {@link #holdAtLeast(Duration)}} */
    public Duration holdAtLeast() {
        return values.holdAtLeast;
    }

    /** {@return how long others are kept out after the release, see {@link #holdAfter(Duration)}} */
    public Duration holdAfter() {
        return values.holdAfter;
    }

    /** {@return whether a fencing token is minted, see {@link #fenced()}} */
    public boolean isFenced() {
        return values.fenced;
    }

    /** {@return whether work outlasts a cancel, see {@link #finishOnCancel()}} */
    public boolean isFinishOnCancel() {
        return values.onCancel == OnCancel.FINISH;
    }

    /** {@return whether even a client's disconnect stops the work at once, see {@link #stopOnCancel()}} */
    public boolean isStopOnCancel() {
        return values.onCancel == OnCancel.STOP;
    }

    /** {@return the most holders at a time, see {@link #permits(int)}; empty for an ordinary lock or a read lock} */
    public OptionalInt permits() {
        return values.permits == NO_PERMITS ? OptionalInt.empty() : OptionalInt.of(values.permits);
    }

    /** {@return whether the key is acquired for reading, see {@link #readLock()}} */
    public boolean isReadLock() {
        return values.readLock;
    }

    /** {@return whether a nested call joins the enclosing lease, see {@link #reentrant()}} */
    public boolean isReentrant() {
        return values.reentrant;
    }

    /** {@return how many replicas must acknowledge, see {@link #replicas(int)}; zero without a fixed number} */
    public int replicas() {
        return values.replicas;
    }

    /** {@return whether all connected replicas must acknowledge, see {@link #connectedReplicas()}} */
    public boolean isConnectedReplicas() {
        return values.connectedReplicas;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other == this || other instanceof LockOptions that && values.all().equals(that.values.all());
    }

    @Override
    public int hashCode() {
        return values.all().hashCode();
    }

    @Override
    public String toString() {
        return "LockOptions[name=" + name() + ", expiry=" + expiry() + (values.namedExpiry == null ? "" : " (named)")
                + ", maxRetries=" + (maxRetries() == Long.MAX_VALUE ? "unbounded" : maxRetries())
                + ", retryDelay=" + retryDelay() + ", maxRetryDelay=" + maxRetryDelay() + ", jitter=" + jitter()
                + ", waitAtMost=" + waitAtMost().map(Duration::toString).orElse("none")
                + ", commandTimeout=" + commandTimeout()
                + ", maxHold=" + (values.maxHold == null ? LONGEST_WORK + " around work"
                        : values.maxHold.equals(NO_RENEWAL) ? "not renewed" : values.maxHold)
                + ", holdAtLeast=" + holdAtLeast() + (holdAfter().isZero() ? "" : ", holdAfter=" + holdAfter())
                + ", fenced=" + isFenced() + (isFinishOnCancel() ? ", finishOnCancel" : "")
                + (isStopOnCancel() ? ", stopOnCancel" : "")
                + (values.permits == NO_PERMITS ? "" : ", permits=" + values.permits)
                + (isReadLock() ? ", readLock" : "") + (isReentrant() ? ", reentrant" : "")
                + (replicas() == 0 ? "" : ", replicas=" + replicas())
                + (isConnectedReplicas() ? ", connectedReplicas" : "") + ']';
    }

    private LockOptions with(Consumer<Values> change) {
        Values copy = values.copy();
        change.accept(copy);
        return new LockOptions(copy);
    }

    private enum OnCancel { NOT_SET, FINISH, STOP }

    /** The defaults at first. Changed only before options are made of them, whose final field publishes them safely. */
    private static final class Values implements Cloneable {
        String name = "lock";
        Duration expiry = Duration.ofSeconds(30);
        @Nullable NamedExpiry namedExpiry;
        long maxRetries = Long.MAX_VALUE;
        Duration retryDelay = Duration.ofMillis(200);
        Duration maxRetryDelay = Duration.ofSeconds(2);
        double jitter = 0.5;
        @Nullable Duration waitAtMost;
        Duration commandTimeout = Duration.ofSeconds(2);
        @Nullable Duration maxHold;
        Duration holdAtLeast = Duration.ZERO;
        Duration holdAfter = Duration.ZERO;
        boolean fenced;
        OnCancel onCancel = OnCancel.NOT_SET;
        int permits = NO_PERMITS;
        boolean readLock;
        boolean reentrant;
        int replicas;
        boolean connectedReplicas;

        List<@Nullable Object> all() {
            return Arrays.asList(name, expiry, maxRetries, retryDelay, maxRetryDelay, jitter, waitAtMost,
                    commandTimeout, maxHold, holdAtLeast, fenced, onCancel, permits, readLock, reentrant,
                    replicas, connectedReplicas, holdAfter);
        }

        Values copy() {
            try {
                return (Values) clone();
            } catch (CloneNotSupportedException impossible) {
                throw new AssertionError(impossible);
            }
        }
    }
}
