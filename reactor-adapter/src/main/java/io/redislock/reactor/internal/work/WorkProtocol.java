package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.internal.lease.WorkErrorMarker;
import io.redislock.internal.protocol.WireText;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * The steps from the grant of a lock to the outcome of its call, which are the same for a publisher
 * ({@link WorkSubscriber}), a function on the caller's thread ({@link CallingThreadWork}) and a coroutine
 * ({@code LockedBlock.kt}). Those classes only know how to run their kind of work, how to stop it, and how to wait.
 *
 * <ol>
 * <li>{@link #begin} opens the {@link WorkScope}. From then on, {@link #end} must follow, whatever happens.
 * <li>{@link #joinRequest}, {@link #markInUseAndWatch} and {@link #requireHeld} precede the work.
 * <li>{@link #end} follows it. The lock is released as soon as the scope is empty.
 * <li>{@link #conclude} decides what the caller gets.
 * </ol>
 *
 * <p>An instance is created only at the grant, because the default limit on pending calls depends on their size.
 */
public final class WorkProtocol {

    private final WorkScope scope;
    private final LockProtectingWork lock;
    private final LockOptions options;
    private final Context caller;
    // These two fields need not be volatile, because they matter only to the thread that wrote them.
    private @Nullable Thread endedOn;
    private @Nullable WorkEnd success;
    private volatile @Nullable Disposable inRequest;
    private volatile @Nullable Reprieve reprieve;
    private volatile @Nullable Disposable lossWatch;

    public WorkProtocol(WorkScope scope, LockProtectingWork lock, LockOptions options, Context caller) {
        this.options = lock.adjustToOwnOptions(options);
        this.scope = scope;
        this.lock = lock;
        this.caller = caller;
    }

    LockProtectingWork lock() {
        return lock;
    }

    /**
     * Runs none of the application's code, so a monitor may be held. Check for a cancel afterwards.
     *
     * @param cancelled whether the caller has cancelled
     * @param onReleased called after the release, with the loss of the lock, the error of a decorator's release, or
     *     {@code null}
     */
    public void begin(BooleanSupplier cancelled, Consumer<@Nullable Throwable> onReleased) {
        scope.begin(lock, () -> release(onReleased));
        if (options.isFinishOnCancel()) {
            scope.markFinishOnCancel(caller, cancelled);
        }
    }

    /** Whether the work has {@code finishOnCancel}, or has been granted its {@link Reprieve}. */
    public boolean finishesOnCancel() {
        return options.isFinishOnCancel() || reprieve != null && scope.wasMarkedToFinish();
    }

    /** The answer is known after {@link #joinRequest}. */
    public boolean mayBeReprieved() {
        return reprieve != null;
    }

    /**
     * Call this once, when the caller cancels work that has begun. Returns {@code null} if the work must stop.
     * Otherwise it goes on until the result emits.
     */
    public @Nullable Flux<? extends Throwable> tryIgnoreCancel() {
        if (options.isFinishOnCancel()) {
            return scope.enclosingLockLosses();
        }
        Reprieve possible = reprieve;
        if (possible == null) {
            return null;
        }
        scope.deferReleaseOfEnclosingLocks();
        Mono<Throwable> stop = possible.tryGrant(scope.outer());
        if (stop == null) {
            return null;
        }
        scope.markFinishOnCancel(caller, () -> true);
        return stop.flux();
    }

    /**
     * Tells the caller's {@link EnclosingRequest} or {@link EnclosingLeader} that the work begins. If the result is not
     * {@code null}, the work must wait for it. Check for a cancel afterwards.
     */
    public @Nullable Mono<Boolean> joinRequest(boolean singleResult) {
        WorkKind kind = WorkKind.of(singleResult, caller);
        if (kind.mayBeEndless(options)) {
            scope.markAsPossiblyEndless();
        }
        EnclosingRequest request = EnclosingRequest.of(caller);
        EnclosingLeader leader = scope.isNested() ? caller.getOrDefault(EnclosingLeader.class, null) : null;
        if (request == null && leader == null) {
            return null;
        }
        EnclosingRequest.Work work = new EnclosingRequest.Work(kind, lock.key(), options,
                CallContext.skipsIfBusy(caller), scope.expiryOptionOfLastLock(), scope.time(), scope);
        Reprieve found = leader != null ? leader.findReprieve(caller, work, scope.drainTimeout())
                : Objects.requireNonNull(request).findReprieve(caller, work);
        inRequest = request == null ? null : request.track(work);
        // Work with finishOnCancel has asked only for its transaction. A clean-up meets no cancel but its own.
        if (found != null && !options.isFinishOnCancel() && !scope.wasStartedByCleanUp()) {
            // If the enclosing work is cancelled only after this check, its end finds this work tracked.
            found = isItemOfCancelledWork() ? found.missed(Mono.never()) : found;
            reprieve = found;
        }
        Mono<Boolean> cancelInTransit = found == null ? null : found.cancelInTransit();
        return cancelInTransit == null && request != null ? request.cancelInTransit() : cancelInTransit;
    }

    /** Such work would be cut off a moment after it began. A background job is no item, and gets no cancel. */
    private boolean isItemOfCancelledWork() {
        WorkScope outer = scope.outer();
        Object subscriber = scope.subscriber();
        return outer != null && outer.isCancelled() && subscriber != null && SubscriberChain.DOWNSTREAM
                .walkUntil(subscriber, WorkSubscriber.class::isInstance) instanceof WorkSubscriber;
    }

    /**
     * Call this before the work. Otherwise a subscriber to {@code lost()} inside the work would be notified first, and
     * could delay the work's cancellation.
     */
    public Disposable markInUseAndWatch(Consumer<Throwable> onLoss) {
        scope.markLocksInUse();
        Disposable watching = watch(onLoss);
        lossWatch = watching;
        return watching;
    }

    /** @param onLoss gets a {@link LockLostException}, or the error of a decorator's {@code lost()} */
    public Disposable watch(Consumer<Throwable> onLoss) {
        return lock.lost().subscribe(loss -> onLoss.accept(lock.createLossError(loss)), onLoss);
    }

    /** Call this on the thread that runs the work, which a scheduler or a dispatcher may have started late. */
    public void requireHeld() {
        requireHeld(lock);
    }

    /**
     * @throws LockLostException if the lock is lost
     * @throws IllegalStateException if it was released, as by a decorator
     */
    public static void requireHeld(LockProtectingWork lock) {
        if (!lock.isAcquired()) {
            LockLostException loss = lock.errorIfLost();
            throw loss != null ? loss : new IllegalStateException(
                    "The lock " + WireText.shown(lock.key()) + " was released before its work could begin");
        }
    }

    /**
     * @param succeeded {@code null} if the work has failed or was stopped. It may then still be in the middle of a
     *     step, so its lease is not handed off.
     */
    public void end(@Nullable WorkEnd succeeded) {
        EnclosingRequest.announceEnd(caller);
        endedOn = Thread.currentThread();
        success = succeeded;
        scope.exitAndReleaseIfLast();
        if (succeeded != null) {
            success = WorkEnd.ON_THIS_THREAD; // If the release is still to come, an activity has outlasted the work.
        }
    }

    private void release(Consumer<@Nullable Throwable> onReleased) {
        Mono<Boolean> release = Mono.defer(lock::release);
        WorkEnd end = endedOn == Thread.currentThread() ? success : null;
        (end == null ? release : end.followedBy(release))
                .subscribe(null, failure -> endWatchAndReport(onReleased, failure),
                        () -> endWatchAndReport(onReleased, lock.errorIfLost()), caller);
    }

    /** If a bare handle has joined the lease, the watch would keep handles reachable, and so the lease renewed. */
    private void endWatchAndReport(Consumer<@Nullable Throwable> onReleased, @Nullable Throwable failure) {
        Disposable watching = lossWatch;
        if (watching != null) {
            watching.dispose();
        }
        onReleased.accept(failure);
    }

    /**
     * A failure of the lock replaces the work's result, but not the work's own failure. Returns {@code null} if the
     * caller gets the result. Check for a cancel afterwards, because one that has waited for the work may arrive here.
     */
    public @Nullable Throwable conclude(@Nullable Throwable ofWork, @Nullable Throwable ofLock) {
        Disposable tracked = inRequest;
        if (tracked != null) {
            tracked.dispose();
        }
        Throwable failure = ofWork == null ? ofLock : ofWork;
        if (failure != null) {
            WorkErrorMarker.markAsFromWork(failure);
        }
        return failure;
    }
}
