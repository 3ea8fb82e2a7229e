package io.redislock.reactor.internal.usingwhen;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.composed.CompositeLock;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import io.redislock.reactor.internal.work.UpcomingWork;
import io.redislock.reactor.internal.work.WorkEnd;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Signal;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * Tracks the locks that one subscription to {@link RedisLock#usingWhen} must release.
 *
 * <p>Operators in the acquisition may discard a lock, so that {@code usingWhen} never receives it: {@code then} does so
 * by design, and {@code timeout} in a race. So {@code usingWhen} puts this tracker into the acquisition's Reactor
 * context, and the engine adds each lock to it before emitting the lock.
 *
 * <p><b>Late locks.</b> An acquisition with parallel branches can acquire another lock after it has emitted its result.
 * If the work is running, the late lock is released with the others, but its loss does not cancel the work. If
 * {@code usingWhen} has ended, the late lock is released at once.
 *
 * <p><b>Self-deadlock.</b> The acquisition may acquire a lock, fail in a later step, and retry. The retry then waits
 * for the lock from the first try, which is still held and renewed, times out, and is retried again. Such a loop could
 * keep the key locked forever. The tracker cannot release the lock at once, because a parallel branch may still need
 * it, and may yet end the wait by releasing it. So when the lock first blocks a retry, the tracker logs a warning and
 * starts a grace period of the lock's {@code expiry}. If a retry starts to wait after that period, {@code usingWhen}
 * releases its locks and fails.
 *
 * <p>No application code runs under this object's monitor.
 */
public final class UsingWhenLocksToRelease {

    private static final String SELF_DEADLOCK_ADVICE = "If a step after the acquisition can fail, retry outside "
            + "RedisLock.usingWhen, on that step's error alone. Limit the wait with waitAtMost instead of timeout(), "
            + "which can drop a lock";

    private static final class TrackedLock {

        final UndecoratedGrantedLock grant;
        final RedisLock handle;
        /** Stored separately, because for a reentrant call {@code grant.options()} are those of the outer call. */
        final LockOptions options;
        /** When this lock first blocked a request of its own acquisition. Guarded by the tracker's monitor. */
        @Nullable Long blockingSinceNanos;

        TrackedLock(UndecoratedGrantedLock grant, RedisLock handle, LockOptions options) {
            this.grant = grant;
            this.handle = handle;
            this.options = options;
        }
    }

    private final ContextView outerContext;
    /** Is let go when the work begins. The lease refers to this tracker, and must not keep joined handles reachable. */
    private volatile Consumer<Mono<?>> abortAcquisition;
    @GuardedBy("this")
    private final List<TrackedLock> trackedLocks = new ArrayList<>(1);
    @GuardedBy("this")
    private final List<Disposable> disposables = new ArrayList<>();
    @GuardedBy("this")
    private boolean ended;
    @GuardedBy("this")
    private boolean warned;

    /**
     * @param abortAcquisition cancels the acquisition, releases all locks, and then ends the call with the completion
     *     or error of the given {@code Mono}. It does nothing once the work has begun.
     */
    UsingWhenLocksToRelease(ContextView outerContext, Consumer<Mono<?>> abortAcquisition) {
        this.outerContext = outerContext;
        this.abortAcquisition = abortAcquisition;
    }

    /** Returns {@code null} if the subscriber must itself release a lock that it acquires with this context. */
    public static @Nullable UsingWhenLocksToRelease findResponsibleForRelease(ContextView context) {
        UsingWhenLocksToRelease enclosing = findEnclosing(context);
        // Calls such as withLock and singleFlight release their own locks, even when they run inside a usingWhen.
        return enclosing != null && CallContext.of(context).ownedByUsingWhen() ? enclosing : null;
    }

    public static @Nullable UsingWhenLocksToRelease findEnclosing(ContextView context) {
        return context.getOrDefault(UsingWhenLocksToRelease.class, null);
    }

    Context addToContext(Context acquiring) {
        return CallContext.withUsingWhenOwnership(acquiring).put(UsingWhenLocksToRelease.class, this);
    }

    /** Returns false if the {@code usingWhen} has already ended, in which case the caller must release the lock. */
    public synchronized boolean tryAdd(UndecoratedGrantedLock grant, RedisLock handle, LockOptions options) {
        if (ended) {
            return false;
        }
        // Forget released locks, or endless retries would fill the list.
        trackedLocks.removeIf(each -> each.grant.isReleasedByHolder());
        return trackedLocks.add(new TrackedLock(grant, handle, options));
    }

    /**
     * Registers a cleanup that runs after the locks have been released, or at once if {@code usingWhen} has ended. A
     * wrapper around a lock, such as one that records metrics, needs this: if an operator drops the wrapper,
     * {@code usingWhen} releases the underlying lock directly, and never calls the wrapper's {@code release}.
     */
    public void disposeAfterRelease(Disposable disposable) {
        synchronized (this) {
            if (!ended) {
                disposables.removeIf(Disposable::isDisposed);
                disposables.add(disposable);
                return;
            }
        }
        disposable.dispose();
    }

    /**
     * Makes each enclosing {@code usingWhen} that is still acquiring release its locks now, and fail when
     * {@code rejection} does. Returns {@code rejection}.
     *
     * <p>If a shutdown rejects a call from a leader's work, the error is held back until the term ends, because it
     * would cancel the leader's other work. A {@code usingWhen} that kept its earlier locks until then would hold up
     * the shutdown.
     */
    public static <T> Mono<T> abortEnclosingAcquisitionsNow(ContextView jobContext, Mono<T> rejection) {
        for (UsingWhenLocksToRelease each = findEnclosing(jobContext); each != null;
                each = findEnclosing(each.outerContext)) {
            each.abortAcquisition.accept(rejection);
        }
        return rejection;
    }

    /**
     * Checks whether a request for a busy key waits for a lock of this or an outer {@code usingWhen}.
     *
     * @param isFirstBusy whether this request has not found the key busy before
     */
    public void checkForSelfDeadlock(Object issuer, LockKey wanted, boolean isFirstBusy, long nowNanos) {
        for (UsingWhenLocksToRelease each = this; each != null; each = findEnclosing(each.outerContext)) {
            TrackedLock blocking = each.findBlockingLock(issuer, wanted);
            if (blocking != null) {
                each.warnOrAbortOnSelfDeadlock(blocking, WireText.shown(wanted.name()), isFirstBusy, nowNanos);
            }
        }
    }

    private @Nullable TrackedLock findBlockingLock(Object issuer, LockKey wanted) {
        // Include read locks: a request for a second one can wait for a writer, which waits for the first.
        List<TrackedLock> locksOnKey = copyTrackedLocks().stream().filter(each -> each.grant.issuer() == issuer
                && each.grant.lockKey().equals(wanted) && each.grant.isAcquired()).toList();
        SharingMode sharing = wanted.sharing();
        // Unless this usingWhen holds all permits, another caller can still release one.
        boolean othersHavePermits = sharing.kind() == SharingMode.Kind.PERMITS
                && locksOnKey.size() != sharing.maxHolders()
                && locksOnKey.stream()
                        .allMatch(each -> each.grant.lockKey().sharing().kind() == SharingMode.Kind.PERMITS);
        return locksOnKey.isEmpty() || othersHavePermits ? null : locksOnKey.get(0);
    }

    private void warnOrAbortOnSelfDeadlock(TrackedLock blocking, String key, boolean isFirstBusy, long nowNanos) {
        Duration blockingTime = measureBlockingTime(blocking, nowNanos);
        if (isFirstBusy && blockingTime.compareTo(blocking.grant.options().expiry()) >= 0) {
            abortAcquisition.accept(Mono.error(() ->
                    new IllegalStateException("RedisLock.usingWhen has given up and released "
                    + "its locks: for " + blockingTime.toMillis()
                    + " ms, its first argument has kept asking for the lock "
                    + key + ", which it had acquired already. " + SELF_DEADLOCK_ADVICE)));
        } else if (tryClaimWarning()) {
            LOCK_LOG.warn("A call for the lock {} waits for itself: the same RedisLock.usingWhen has acquired that "
                    + "lock already. " + SELF_DEADLOCK_ADVICE, key);
        }
    }

    private synchronized Duration measureBlockingTime(TrackedLock blocking, long nowNanos) {
        if (blocking.blockingSinceNanos == null) {
            blocking.blockingSinceNanos = nowNanos;
        }
        return Duration.ofNanos(nowNanos - blocking.blockingSinceNanos);
    }

    private synchronized boolean tryClaimWarning() {
        boolean first = !warned;
        warned = true;
        return first;
    }

    private synchronized List<TrackedLock> copyTrackedLocks() {
        return List.copyOf(trackedLocks);
    }

    /** Adds the unreleased locks both to the guard and to the scope, where nested calls can find them. */
    synchronized UsingWhenLockLossGuard createGuard(RedisLock emitted, UpcomingWork work) {
        abortAcquisition = outcome -> { };
        List<RedisLock> others = new ArrayList<>();
        boolean finishOnCancel = false;
        boolean stopOnCancel = false;
        for (TrackedLock each : trackedLocks) {
            if (!each.grant.isReleasedByHolder()) {
                work.addGrant(each.grant, null);
                finishOnCancel |= each.options.isFinishOnCancel();
                stopOnCancel |= each.options.isStopOnCancel();
                if (each.handle != emitted) {
                    others.add(each.handle);
                }
            }
        }
        RedisLock all = others.isEmpty() ? emitted
                : new CompositeLock(List.of(), Stream.concat(Stream.of(emitted), others.stream()).toList());
        return new UsingWhenLockLossGuard(emitted, others, all, finishOnCancel, stopOnCancel, this);
    }

    /** If the result is true, the caller must release {@code emitted} itself. Otherwise nothing has changed. */
    synchronized boolean stopTrackingIfOnlyLock(RedisLock emitted) {
        if (trackedLocks.size() != 1 || trackedLocks.get(0).handle != emitted || !disposables.isEmpty()) {
            return false;
        }
        ended = true;
        trackedLocks.clear();
        return true;
    }

    /** The caller must subscribe to the result, and must not cancel it. */
    Mono<Boolean> endAndReleaseAll(@Nullable RedisLock emitted) {
        List<RedisLock> others = new ArrayList<>();
        List<UndecoratedGrantedLock> held = new ArrayList<>(1);
        List<Disposable> toDispose;
        synchronized (this) {
            ended = true;
            for (TrackedLock each : trackedLocks) {
                if (!each.grant.isReleasedByHolder()) {
                    held.add(each.grant);
                }
                if (each.handle != emitted) {
                    others.add(each.handle);
                }
            }
            toDispose = disposables.isEmpty() ? List.of() : List.copyOf(disposables);
            trackedLocks.clear();
            disposables.clear();
        }
        Mono<Boolean> firstRelease = emitted == null ? Mono.just(true) : Mono.defer(emitted::release);
        if (others.isEmpty() && toDispose.isEmpty()) {
            return firstRelease;
        }
        // A handoff waits for the releasing thread to finish its current task, because the holder's doFinally may still
        // be running there. These releases may start on another thread, so the next holder could run alongside the
        // doFinally. Removing WorkEnd from the context turns the handoff off.
        Mono<Boolean> otherReleases = CompositeLock.runOnAllParts(others, RedisLock::release)
                .contextWrite(context -> context.delete(WorkEnd.class));
        Mono<Signal<Boolean>> outcome = firstRelease.materialize().cache();
        // The emitted lock may be the application's wrapper, whose asynchronous release() uses the other locks first,
        // for example to save data. So start that release() first. If it has not released any lock straight away, wait
        // for its end. If it has, it has finished using them, so release the rest at once, or they could expire during
        // a needless wait and be reported as lost.
        Mono<Boolean> orderedOtherReleases =
                Mono.defer(() -> held.stream().anyMatch(UndecoratedGrantedLock::isReleasedByHolder) ? otherReleases
                        : outcome.then(otherReleases));
        return Mono.zip(outcome, orderedOtherReleases, (ofFirst, ofRest) -> ofFirst)
                .doOnTerminate(() -> toDispose.forEach(Disposable::dispose))
                .dematerialize();
    }
}
