package io.redislock.reactor.internal.waiting;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.Sharing;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.Leases;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.overload.Admission;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

/**
 * One caller that wants a lock: what it wants, how long it waits, and its subscriber. It is passive: the
 * {@link LockEntry} of its key guards its state and decides its outcome.
 */
public final class Waiter extends Mono<HeldLease> {

    private final Leases leases;
    private final LockTable table;
    private final LockKey key;
    private final Kind kind;
    private final LockOptions options;
    private final boolean emptyWhenBusy;
    private final long startNanos;
    private @Nullable CoreSubscriber<? super HeldLease> actual;
    private volatile boolean cancelled;
    /** Present once it has left the entry with a lease that replicas have yet to acknowledge. */
    volatile @Nullable ReplicatedGrant grant;
    private boolean nested;
    private boolean candidate;
    private Admission.@Nullable Slot slot;
    private @Nullable Runnable whenWaiting;

    /** These three belong to the {@link WaitQueue}. */
    WaitQueue.State state = WaitQueue.State.OUTSIDE;
    long number;
    long dueNanos;

    private long endNanos;
    private long attempts;
    private long retries;
    private boolean waitingReported;
    /** Changed under this object's monitor. */
    private volatile @Nullable List<Runnable> unreported;

    /**
     * @param emptyWhenBusy whether to complete empty, instead of failing, when the lock was busy to the end
     */
    public Waiter(Leases leases, LockTable table, LockKey key, LockOptions options,
            boolean emptyWhenBusy) {
        this.leases = leases;
        this.table = table;
        this.key = key;
        this.kind = Kind.of(key.sharing());
        this.options = options;
        this.emptyWhenBusy = emptyWhenBusy;
        this.startNanos = table.now();
        this.endNanos = LockTable.after(startNanos, options.waitAtMost().orElse(LockTable.ENDLESS));
    }

    /**
     * Runs the task when the wait begins, and when the call ends as busy, because a decorator may then wait and retry.
     * To be set before subscribing.
     */
    public void whenWaiting(Runnable task) {
        whenWaiting = task;
    }

    public Admission admission() {
        return table.admission();
    }

    /** Called once, by the {@link MonoDiscardOnCancel}, which never cancels the subscription. */
    @Override
    public void subscribe(CoreSubscriber<? super HeldLease> subscriber) {
        actual = subscriber;
        nested = WorkScope.encloses(subscriber.currentContext());
        candidate = WorkScope.isTerm(subscriber.currentContext());
        subscriber.onSubscribe(Operators.emptySubscription());
        try {
            slot = admission().admit(key, options, origin(), table.waitingFor(key));
        } catch (LockUnavailableException refusal) {
            unavailable(refusal);
            return;
        }
        table.join(this);
    }

    void send(Attempt attempt, boolean contended) {
        admission().send(attempt, key, origin(), contended);
    }

    private Admission.Origin origin() {
        return Admission.Origin.of(context(), nested);
    }

    public void cancelled() {
        cancelled = true;
        table.leave(this);
        ReplicatedGrant withheld = grant;
        if (withheld != null) {
            withheld.cancel();
        }
    }

    /** Whether closing has come too far for this caller to get a lock. */
    boolean isRefused() {
        return table.closing().refusesLock(nested);
    }

    boolean isCancelled() {
        return cancelled;
    }

    Leases leases() {
        return leases;
    }

    LockTable table() {
        return table;
    }

    public LockKey key() {
        return key;
    }

    Kind kind() {
        return kind;
    }

    /** Whether it stands for leader. */
    boolean isCandidate() {
        return candidate;
    }

    Sharing sharing() {
        return key.sharing();
    }

    /** The error for a key that is in use as a kind that does not mix with this one. */
    IllegalStateException otherKind() {
        return new IllegalStateException("The key " + WireText.shown(key.name())
                + (options.permits().isPresent() ? " has no permits: it is held as an ordinary lock or a read lock"
                        : " cannot be locked: it is held with permits") + ". Give a semaphore a key of its own");
    }

    LockOptions options() {
        return options;
    }

    Context context() {
        return subscriber().currentContext();
    }

    private CoreSubscriber<? super HeldLease> subscriber() {
        return Objects.requireNonNull(actual, "subscribed to");
    }

    // ---- limits, guarded by the entry -----------------------------------------------------------------------------

    void countAttempt() {
        attempts++;
    }

    /** An attempt is due by its own schedule. The last one ends the wait. */
    void attemptDue(long nowNanos) {
        attempts++;
        if (nowNanos >= endNanos || retries >= options.maxRetries()) {
            endNanos = nowNanos;
        }
    }

    boolean isAwaiting() {
        return state == WaitQueue.State.AWAITING;
    }

    /** Whether the waiter may go on waiting when an attempt is busy now. */
    boolean mayWait(long nowNanos) {
        return nowNanos < endNanos;
    }

    /** Whether an answer that decided nothing is followed by another attempt, which needs some of the timeout. */
    boolean hasTimeToAskAgain(long nowNanos) {
        return nowNanos < endNanos + timeoutNanos() / 2;
    }

    /** When the next attempt by its schedule is due. Uses up a retry; only for a waiter that {@link #mayWait}. */
    long nextDueNanos(long nowNanos) {
        return Math.min(endNanos, LockTable.after(nowNanos, Backoff.delay(options, retries++)));
    }

    /** When the wait ends, even if retries are left. */
    long endNanos() {
        return endNanos;
    }

    /** Whether it has found the lock busy, and did not give up at once. */
    boolean hasWaited() {
        return waitingReported;
    }

    boolean hasRetried() {
        return retries > 0;
    }

    boolean retriesWithoutEnd() {
        return options.maxRetries() == Long.MAX_VALUE;
    }

    long startNanos() {
        return startNanos;
    }

    long timeoutNanos() {
        return options.commandTimeout().toNanos();
    }

    /** When the command timeout ends, if Redis has owed an answer since the given moment. */
    long unansweredNanos(long silentSinceNanos) {
        return Math.min(endNanos, Math.max(silentSinceNanos, startNanos)) + timeoutNanos();
    }

    long now() {
        return table.now();
    }

    // ---- signals, outside the guard of the entry ------------------------------------------------------------------

    /**
     * Records a busy attempt, which {@link #reportBusy} or the outcome reports. Called under the guard of the entry,
     * unlike the methods below.
     */
    synchronized void busy(boolean mayWait) {
        long attempt = attempts;
        boolean beginsToWait = mayWait && !waitingReported;
        waitingReported |= beginsToWait;
        List<Runnable> reports = unreported == null ? new ArrayList<>(1) : unreported;
        reports.add(() -> {
            table.signals().listener().busyAttempt(options.name(), key.name(), attempt);
            if (beginsToWait) {
                table.signals().listener().waiting(options.name(), key.name());
            }
            if (beginsToWait || !mayWait) {
                Optional.ofNullable(whenWaiting).ifPresent(Runnable::run);
            }
        });
        unreported = reports;
    }

    void reportBusy() {
        signal(() -> { });
    }

    /** Leaves the event loop only after this, once the lease is being renewed. */
    void granted(HeldLease lease) {
        table.signals().signalPromptly(() -> {
            catchUp();
            table.signals().listener().acquired(options.name(), key.name(), waited(), attempts);
            try {
                lease.begin(context()); // after the event, because the lease may be reported as lost from here on
            } catch (RuntimeException unexpected) { // the schedulers were shut down, for instance
                lease.releaseNow(context());
                unavailable(unexpected);
                return;
            }
            waitEnded();
            subscriber().onNext(lease);
            subscriber().onComplete();
        });
    }

    /**
     * @param holderRemaining what is left of the holder's lease; {@code null} when it has no end or is not known
     * @param heldHereFor how long a holder in this process has had it; {@code null} when the holder is elsewhere
     */
    void notAcquired(@Nullable Duration holderRemaining, @Nullable Duration heldHereFor) {
        signal(() -> {
            table.signals().listener().notAcquired(options.name(), key.name(), waited(), attempts);
            waitEnded();
            if (emptyWhenBusy) {
                subscriber().onComplete();
            } else {
                subscriber().onError(new LockNotAcquiredException(key.name(), attempts, waited(), holderRemaining,
                        heldHereFor));
            }
        });
    }

    void unavailable(Throwable failure) {
        signal(() -> {
            if (failure instanceof LockUnavailableException unavailable) {
                table.signals().listener().unavailable(options.name(), key.name(), waited(), unavailable);
            }
            waitEnded();
            subscriber().onError(failure);
        });
    }

    void abandoned() {
        signal(() -> {
            table.signals().listener().abandoned(options.name(), key.name(), waited());
            waitEnded();
        });
    }

    private void signal(Runnable outcome) {
        table.signals().signal(key, () -> {
            catchUp();
            outcome.run();
        });
    }

    /** Reports the busy attempts so far, so that an outcome does not overtake one that waits for a thread. */
    private void catchUp() {
        if (unreported == null) {
            return;
        }
        List<Runnable> reports;
        synchronized (this) {
            reports = unreported;
            unreported = null;
        }
        if (reports != null) {
            reports.forEach(Steps::run);
        }
    }

    private void waitEnded() {
        if (slot != null) {
            admission().end(slot);
        }
        if (waitingReported) {
            table.signals().listener().waitEnded(options.name(), key.name());
        }
    }

    public Duration waited() {
        return Duration.ofNanos(table.now() - startNanos);
    }
}
