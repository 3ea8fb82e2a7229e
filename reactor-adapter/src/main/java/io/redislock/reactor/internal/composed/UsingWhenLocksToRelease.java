package io.redislock.reactor.internal.composed;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import io.redislock.reactor.internal.work.WorkEnd;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Signal;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Records the locks that one subscription to {@link RedisLock#usingWhen} must release.
 *
 * <p>The application passes {@code usingWhen} a {@code Mono} that acquires locks, and the work to run under them.
 * Operators in that {@code Mono} may discard an acquired lock, so that {@code usingWhen} never receives it. For
 * example, {@code then} does so by design, and {@code timeout} does so in a race. So {@code usingWhen} puts an instance
 * of this class, the tracker, into the Reactor context. The library adds each lock to the tracker before emitting the
 * lock. Discarded locks are thus released too.
 *
 * <p><b>Late locks.</b> A {@code Mono} with parallel branches can acquire another lock after it has emitted its result.
 * <ul>
 * <li>If the work is already running, the late lock is released together with the other locks. Losing the late lock
 *     does not cancel the work.
 * <li>If {@code usingWhen} has already ended, the late lock is released at once.
 * </ul>
 *
 * <p><b>Self-deadlock.</b> The {@code Mono} may acquire a lock, fail in a later step, and retry. The retry then waits
 * for the lock from the first try, which is still held and renewed. That wait times out, and the {@code Mono} retries
 * again. Such a loop could keep the key locked forever. The tracker cannot release the lock at once, because a parallel
 * branch may still need it. Instead, the tracker ends the loop in two steps:
 * <ol>
 * <li>When the held lock first blocks a retry, the tracker logs a warning and starts a grace period. The length of that
 *     period is the lock's {@code expiry} option.
 * <li>If a retry starts to wait for the lock after the grace period, {@code usingWhen} releases its locks and fails.
 * </ol>
 *
 * <p>This object's monitor guards the recorded locks. No application code runs under it.
 */
public final class UsingWhenLocksToRelease {

    private static final AsyncLogger LOG = AsyncLogger.of(RedisLock.class);

    private static final String SELF_DEADLOCK_ADVICE = "If a step after the acquisition can fail, retry outside "
            + "RedisLock.usingWhen, on that step's error alone. Limit the wait with waitAtMost instead of timeout(), "
            + "which can drop a lock";

    private static final class TrackedLock {

        final UndecoratedGrantedLock grant;
        final RedisLock handle;
        /**
         * Whether the call that acquired this lock set {@code finishOnCancel}. It is stored separately because
         * {@code grant.options()} can be another call's options: a reentrant call reuses the lease of an outer call,
         * and {@code grant.options()} then returns the outer call's options.
         */
        final boolean finishOnCancel;
        /**
         * The time at which this lock first blocked another acquisition of the same {@code usingWhen}, or null if it
         * never has. Guarded by the monitor of the {@code UsingWhenLocksToRelease}.
         */
        @Nullable Long blockingSinceNanos;

        TrackedLock(UndecoratedGrantedLock grant, RedisLock handle, boolean finishOnCancel) {
            this.grant = grant;
            this.handle = handle;
            this.finishOnCancel = finishOnCancel;
        }
    }

    private final ContextView outerContext;
    private final Consumer<Mono<?>> abortAcquisition;
    private final List<TrackedLock> trackedLocks = new ArrayList<>(1);
    private final List<Disposable> disposables = new ArrayList<>();
    private boolean ended;
    private boolean warned;

    /**
     * Creates the empty list of locks for one subscription to {@code usingWhen}.
     *
     * @param outerContext the context of the subscriber to {@code usingWhen}
     * @param abortAcquisition a callback that cancels the acquisition, releases all locks, and then ends the call with
     *     the completion or error of the given {@code Mono}. The callback does nothing once the work has begun.
     */
    UsingWhenLocksToRelease(ContextView outerContext, Consumer<Mono<?>> abortAcquisition) {
        this.outerContext = outerContext;
        this.abortAcquisition = abortAcquisition;
    }

    /**
     * Returns the list of locks that the surrounding {@code RedisLock.usingWhen} releases when it ends. A lock acquired
     * with the given Reactor context belongs on that list. Returns {@code null} if the lock's subscriber must release
     * the lock itself.
     */
    public static @Nullable UsingWhenLocksToRelease findResponsibleForRelease(ContextView context) {
        UsingWhenLocksToRelease enclosing = findEnclosing(context);
        // Calls such as withLock and singleFlight release their own locks, even when they run inside a usingWhen.
        return enclosing != null && CallContext.of(context).ownedByUsingWhen() ? enclosing : null;
    }

    /**
     * Returns the tracker (the record of acquired locks) of the nearest surrounding {@code RedisLock.usingWhen}, or
     * {@code null} if there is none. Only the {@code Mono} that acquires the locks for a {@code usingWhen} has that
     * tracker in its context.
     */
    public static @Nullable UsingWhenLocksToRelease findEnclosing(ContextView context) {
        return context.getOrDefault(UsingWhenLocksToRelease.class, null);
    }

    Context addToContext(Context acquiring) {
        return CallContext.withUsingWhenOwnership(acquiring).put(UsingWhenLocksToRelease.class, this);
    }

    /**
     * Adds a granted lock to the locks that will be released. Returns false if the {@code usingWhen} has already ended,
     * in which case the caller must release the lock.
     */
    public synchronized boolean tryAdd(UndecoratedGrantedLock grant, RedisLock handle, boolean finishOnCancel) {
        if (ended) {
            return false;
        }
        // Locks that the user has already released are forgotten, or endless retries would fill the list.
        trackedLocks.removeIf(each -> each.grant.isReleasedByHolder());
        return trackedLocks.add(new TrackedLock(grant, handle, finishOnCancel));
    }

    /**
     * Registers a cleanup action that runs after this {@code RedisLock.usingWhen} has released its locks. If
     * {@code usingWhen} has already ended, the action runs at once.
     *
     * <p>This method is for wrappers around a lock, such as one that records metrics. The {@code Mono} that acquires
     * the lock emits the wrapper, but an operator such as {@code timeout} may drop that value. {@code usingWhen} then
     * releases the underlying lock directly, and never calls the wrapper's {@code release} method. Without a registered
     * action, the wrapper would never clean up.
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
     * Makes a {@code RedisLock.usingWhen} stop acquiring and release its locks at once, after a shutdown has rejected
     * one of its acquisitions. Does the same for any outer {@code usingWhen} that is still acquiring.
     *
     * <p>A {@code usingWhen} may acquire several locks as part of an elected leader's work ({@code whileLeader}). If a
     * shutdown rejects one of these acquisitions, the library holds the error back until the leadership ends. An
     * immediate error would cancel the leader's other work. Without this method, the {@code usingWhen} would keep its
     * earlier locks until the error arrives, and hold up the shutdown.
     *
     * @param rejection signals the delayed error. Each {@code usingWhen} releases its locks now, but fails only when
     *     this error arrives.
     * @return {@code rejection}, unchanged
     */
    public static <T> Mono<T> abortEnclosingAcquisitionsNow(ContextView jobContext, Mono<T> rejection) {
        for (UsingWhenLocksToRelease each = findEnclosing(jobContext); each != null;
                each = findEnclosing(each.outerContext)) {
            each.abortAcquisition.accept(rejection);
        }
        return rejection;
    }

    /**
     * Checks whether an acquisition inside {@code RedisLock.usingWhen} waits for a lock that the same or an outer
     * {@code usingWhen} already holds. If so, logs a warning once. If retries keep running into that lock for too long,
     * the {@code usingWhen} releases its locks and fails.
     *
     * @param isFirstBusy true if this acquisition has not found the lock busy before
     */
    public void checkForSelfDeadlock(Object issuer, LockKey wanted, boolean isFirstBusy, long nowNanos) {
        for (UsingWhenLocksToRelease each = this; each != null; each = findEnclosing(each.outerContext)) {
            TrackedLock blocking = each.findBlockingLock(issuer, wanted);
            if (blocking != null) {
                each.warnOrAbortOnSelfDeadlock(blocking, WireText.shown(wanted.name()), isFirstBusy, nowNanos);
            }
        }
    }

    /**
     * Looks for a self-deadlock after one {@code RedisLock.usingWhen} has requested the key {@code wanted} and found it
     * busy. Returns a lock that the same {@code usingWhen} already holds on that key and that blocks the request, or
     * null if there is none.
     */
    private @Nullable TrackedLock findBlockingLock(Object issuer, LockKey wanted) {
        // Include read locks, because a held read lock can block a request for a second one. The request waits for a
        // writer, and that writer waits for the held read lock.
        List<TrackedLock> locksOnKey = copyTrackedLocks().stream().filter(each -> each.grant.issuer() == issuer
                && each.grant.lockKey().equals(wanted) && each.grant.isAcquired()).toList();
        SharingMode sharing = wanted.sharing();
        // A semaphore causes a self-deadlock only if this usingWhen holds all its permits. Otherwise another caller can
        // still release a permit.
        boolean othersHavePermits = sharing.kind() == SharingMode.Kind.PERMITS
                && locksOnKey.size() != sharing.maxHolders()
                && locksOnKey.stream()
                        .allMatch(each -> each.grant.lockKey().sharing().kind() == SharingMode.Kind.PERMITS);
        return locksOnKey.isEmpty() || othersHavePermits ? null : locksOnKey.get(0);
    }

    private void warnOrAbortOnSelfDeadlock(TrackedLock blocking, String key, boolean isFirstBusy, long nowNanos) {
        Duration blockingTime = measureSelfDeadlockDuration(blocking, nowNanos);
        // usingWhen keeps every lock that the application's Mono acquires. Here that Mono has requested one of these
        // locks again, and so waits for itself. One such wait may be harmless, because a parallel branch of the Mono
        // may still release the lock. But if the Mono retries after every timeout, the key could stay locked forever.
        // So if a new wait begins at least one lock expiry after the first wait began, assume such a retry loop. Then
        // make usingWhen release its locks and fail.
        if (isFirstBusy && blockingTime.compareTo(blocking.grant.options().expiry()) >= 0) {
            abortAcquisition.accept(Mono.error(() ->
                    new IllegalStateException("RedisLock.usingWhen has given up and released "
                    + "its locks: for " + blockingTime.toMillis()
                    + " ms, its first argument has kept asking for the lock "
                    + key + ", which it had acquired already. " + SELF_DEADLOCK_ADVICE)));
        } else if (tryClaimWarning()) {
            LOG.warn("A call for the lock {} waits for itself: the same RedisLock.usingWhen has acquired that lock "
                    + "already. " + SELF_DEADLOCK_ADVICE, key);
        }
    }

    private synchronized Duration measureSelfDeadlockDuration(TrackedLock blocking, long nowNanos) {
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

    /**
     * Combines the locks that this {@code usingWhen} still holds into one guard, which reports the loss of any lock and
     * releases them all. Also adds the locks to the given {@code WorkScope}, where nested calls can find them.
     */
    synchronized UsingWhenLockLossGuard createGuard(RedisLock emitted, WorkScope work) {
        List<RedisLock> others = new ArrayList<>();
        boolean finishOnCancel = false;
        for (TrackedLock each : trackedLocks) {
            if (!each.grant.isReleasedByHolder()) {
                work.addGrant(each.grant, null);
                finishOnCancel |= each.finishOnCancel;
                if (each.handle != emitted) {
                    others.add(each.handle);
                }
            }
        }
        return new UsingWhenLockLossGuard(emitted, others, finishOnCancel, this);
    }

    /**
     * Stops tracking and returns true if {@code emitted} is the only tracked lock and nothing else needs cleaning up.
     * The caller must then release that lock itself. Otherwise changes nothing and returns false.
     */
    synchronized boolean stopTrackingIfOnlyLock(RedisLock emitted) {
        if (trackedLocks.size() != 1 || trackedLocks.get(0).handle != emitted || !disposables.isEmpty()) {
            return false;
        }
        ended = true;
        trackedLocks.clear();
        return true;
    }

    /**
     * Stops recording locks for this {@code usingWhen}, and returns a {@code Mono} that releases all recorded locks.
     * The caller must subscribe to the {@code Mono} and must not cancel it.
     *
     * @param emitted the lock that the first argument of {@code usingWhen} emitted, if any. Its release starts first.
     */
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
        // A released lock can be handed directly to a waiting call in this process. The previous holder's doFinally may
        // still be running then, so the handoff first waits for the releasing thread to finish its current task. That
        // wait helps only if the release starts on the thread that runs the doFinally. The releases below may start on
        // another thread, so the next holder could run alongside the doFinally. Removing WorkEnd from the context turns
        // the handoff off, so these locks are released through Redis.
        Mono<Boolean> otherReleases = CompositeLock.runOnAllParts(others, RedisLock::release)
                .contextWrite(context -> context.delete(WorkEnd.class));
        Mono<Signal<Boolean>> outcome = firstRelease.materialize().cache();
        // The application may have given usingWhen its own wrapper around several locks. The wrapper's release() is
        // asynchronous, and may use the locks before releasing them, for example to save data. So start the wrapper's
        // release() first, and then immediately check the locks:
        // - If no lock has been released yet, the wrapper may still be using them. Wait until its release() has
        //   finished, and then release the remaining locks.
        // - If a lock has been released, the wrapper has finished using them. Release the remaining locks at once, or
        //   they could expire during a needless wait and be reported as lost.
        Mono<Boolean> orderedOtherReleases =
                Mono.defer(() -> held.stream().anyMatch(UndecoratedGrantedLock::isReleasedByHolder) ? otherReleases
                        : outcome.then(otherReleases));
        return Mono.zip(outcome, orderedOtherReleases, (ofFirst, ofRest) -> ofFirst)
                .doOnTerminate(() -> toDispose.forEach(Disposable::dispose))
                .dematerialize();
    }
}
