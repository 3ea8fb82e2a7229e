package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.time.TimeSource;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Delays the release of a lock until the application's code that runs under the lock has stopped. That code is called
 * the <i>work</i>.
 *
 * <p><b>The problem.</b> A cancel does not stop work at once: for example, a transaction still has to roll back.
 * Releasing the lock at the cancel would let the next holder in during the rollback.
 *
 * <p><b>The design.</b> Each call of a method such as {@code withLock} has one object of this class, its <i>scope</i>.
 * The scope counts the running parts of the work. A part such as a transaction finds the scope in the Reactor context,
 * and calls {@link #deferRelease} to raise the count. When the part has stopped, it disposes of the returned
 * {@code Disposable} to lower the count. At zero, the lock is released, and the scope has ended for good. Until then
 * the lock is renewed, although it can still be lost, for example if its key expires.
 *
 * <pre>
 *   the work's publisher   begin (+1) ------------- cancelled (-1)
 *   a transaction in it          deferRelease (+1) ---------------- rolled back (-1)
 *   the lock               held ---------------------------------------------------- released
 * </pre>
 *
 * <p><b>The order of calls.</b>
 * <ol>
 * <li>{@code withLock} creates the scope, and adds it to the Reactor context ({@link #contextForAcquisition}). It then
 *     requests the lock with that context.
 * <li>The code that acquires the lock finds the scope in the context, and stores the lock in the scope
 *     ({@link #addGrant}). A nested call can later find the lock there, and reenter it.
 * <li>{@code withLock} raises the count to one ({@link #begin}), and tells the lock that the work is starting
 *     ({@link #markLocksInUse}). It then runs the work, with the scope in the work's Reactor context
 *     ({@link #contextForWork}).
 * <li>When the work's publisher ends or is cancelled, {@code withLock} lowers the count with
 *     {@link #exitAndReleaseIfLast}.
 * </ol>
 *
 * <p><b>Nesting.</b> If the work requests another lock, that call gets an inner scope with its own count. By default,
 * the outer scope does not count the inner work, so the outer lock may be released while that work still runs. Calling
 * {@link #deferReleaseOfEnclosingLocks} on the inner scope raises the outer count until the inner count reaches zero.
 * Calling {@code deferRelease} on the inner scope does the same, and also raises the inner count.
 *
 * <p><b>Threads.</b> Any thread may call {@code deferRelease} or dispose of its result. The scope's monitor guards the
 * count. An inner scope's monitor is taken before an outer scope's. Neither the application's code nor the release runs
 * under these monitors.
 */
public final class WorkScope extends RevokedWorkStopTracker {

    /**
     * The default clock and shutdown state, used until {@link #setClockAndShutdownCheck} supplies the real ones. It
     * never reports a shutdown. It uses Reactor's timers, so that a test with mocked locks, which keeps this default,
     * can use virtual time.
     */
    private static final EngineClockAndStatus NO_ENGINE =
            EngineClockAndStatus.withoutEngine(TimeSource.of(LeaseClock.system()),
            () -> false);

    private volatile @Nullable WorkScope outer;
    private volatile boolean leaderTerm;
    private volatile boolean finishOnCancel;
    /**
     * The clock and the shutdown state of the lock engine, which is the part of the library that grants leases. The
     * field is not volatile, but it is set before the attempt to acquire the lock, so it is visible to any thread that
     * receives the result of that attempt.
     */
    private EngineClockAndStatus engine = NO_ENGINE;
    /**
     * Whether the call was made by work that was already running under a lock. The field is not volatile, but it is set
     * before the attempt to acquire the lock, so it is visible to any thread that receives the result of that attempt.
     */
    private boolean nested;
    /**
     * Whether the {@code ReactiveRedisLocks} was already closing when this call requested the lock. Recorded only for
     * leader elections. It need not be volatile, because it is set before the lock is requested and read only after the
     * result arrives.
     */
    private boolean requestedWhileClosing;
    private volatile @Nullable WeakGrantList grants;
    private volatile @Nullable Scheduler scheduler;
    /**
     * The lock or locks under which the application's code runs, possibly wrapped in a decorator. It is {@code null}
     * before that code starts and after it ends.
     */
    private volatile @Nullable LockProtectingWork guard;
    /**
     * How many things still need the lock, such as the application's publisher or a transaction that is rolling back.
     * The lock is released when the count drops to zero. Guarded by this object's monitor.
     */
    private int runningCount;
    /** The action that releases the lock when the last part of the work has ended. Guarded by this object's monitor. */
    private @Nullable Runnable onEnd;
    /**
     * Keeps the outer locks from being released, if this work is nested in work under other locks. It is disposed when
     * this work has ended, which lets those releases go ahead. It is {@code null} if this work does not delay them.
     * Guarded by the monitor of this {@code WorkScope}.
     */
    private @Nullable Disposable enclosingHold;

    /**
     * Creates the object that tracks the work of one call, such as {@code withLock}. The work counts as running only
     * once {@link #begin} is called.
     *
     * @param caller the Reactor context of the call. If the call comes from work that is running under another lock,
     *     the {@code WorkScope} of that work becomes the outer scope of this one.
     */
    public WorkScope(ContextView caller) {
        this.outer = innermostRunningScope(CallContext.of(caller).inheritedOrThreadScope());
    }

    /**
     * Returns the {@code WorkScope} stored in the Reactor context, even if its work has ended. If calls such as
     * {@code withLock} are nested, that is the one of the innermost call. Returns {@code null} if the context does not
     * belong to work under a lock.
     */
    public static @Nullable WorkScope current(ContextView context) {
        return context.getOrDefault(WorkScope.class, null);
    }

    // ---- acquiring -------------------------------------------------------------------------------------------------

    /**
     * Returns the Reactor context in which to acquire the lock: the caller's context with this object added. The code
     * that acquires the lock finds this object there, and passes the lock to {@link #addGrant}.
     */
    public Context contextForAcquisition(Context caller) {
        return CallContext.withScopeOfUpcomingWork(caller, this);
    }

    /**
     * Records that the work is that of an elected leader ({@code whileLeader}). Unlike other work under a lock, it is
     * not expected to end by itself. Call this method before requesting the lock.
     */
    public void markAsLeaderTerm() {
        leaderTerm = true;
    }

    public boolean isLeaderTerm() {
        return leaderTerm;
    }

    /**
     * Gives this object the clock for its timers, and a function that tells whether the {@code ReactiveRedisLocks} is
     * shutting down.
     *
     * <p>This object tracks one call, such as {@code withLock}. The code that acquires locks invokes this method before
     * it requests each key of that call. A mocked {@code ReactiveRedisLocks} never invokes this method.
     *
     * @param nestedCall whether the tracked call comes from code that is already running under a lock
     */
    public void setClockAndShutdownCheck(EngineClockAndStatus services, boolean nestedCall) {
        engine = services;
        nested = nestedCall;
        requestedWhileClosing = leaderTerm && isShutdownRejectingAcquisitions();
    }

    /** Returns the clock and scheduler to use for timers that belong to this work. */
    public TimeSource time() {
        return engine.time();
    }

    /**
     * Returns whether the {@code ReactiveRedisLocks} is closing and no longer admits calls like this one. Nested calls
     * (made from work that already holds a lock) are admitted for longer than others.
     */
    public boolean isShutdownRejectingAcquisitions() {
        return engine.shutdownCheck().mustRejectAcquisition(nested);
    }

    /**
     * Returns whether the {@code ReactiveRedisLocks} was already closing when this {@code whileLeader} call requested
     * its lock. Always false for other calls.
     */
    public boolean wasLeadershipRequestedWhileClosing() {
        return requestedWhileClosing;
    }

    /**
     * Records a lock that was granted for this work. Work under several keys gets one lock for each key.
     *
     * <p>The code that acquires the lock calls this method, because only the library's original lock object offers
     * internal operations such as reentry. {@code withLock} may never see that object: if the application decorates
     * {@code ReactiveRedisLocks}, {@code withLock} may receive a wrapper instead.
     *
     * @param configured the scheduler for blocking functions, if the application has configured one on the
     *     {@code ReactiveRedisLocks} that granted the lock
     */
    public synchronized void addGrant(UndecoratedGrantedLock grant, @Nullable Scheduler configured) {
        grants = new WeakGrantList(grant, grants);
        if (configured != null) {
            scheduler = configured;
        }
    }

    /**
     * Returns the configured scheduler for blocking functions. Returns {@code null} if none was configured, or if it is
     * {@code Schedulers.immediate()}, which has no threads of its own.
     */
    @Nullable Scheduler blockingScheduler() {
        Scheduler configured = scheduler;
        return configured == Schedulers.immediate() ? null : configured;
    }

    /**
     * Returns the {@code expiry} option of the last lock that was acquired for this call. Returns the default expiry if
     * no lock has been acquired yet, or if the call's work has ended.
     */
    public Duration expiryOptionOfLastLock() {
        WeakGrantList last = grants;
        UndecoratedGrantedLock lease = last == null ? null : last.get();
        return (lease == null ? LockOptions.defaults() : lease.options()).expiry();
    }

    // ---- running ---------------------------------------------------------------------------------------------------

    /**
     * Records that the application's code is starting under the acquired lock. The lock is then kept at least until
     * {@link #exitAndReleaseIfLast} is called.
     *
     * <p>Check {@link LockProtectingWork#isAcquired()} afterwards, because a shutdown may have released the lock just
     * before this call.
     *
     * @param release releases the lock; called once, on whichever thread reports that nothing runs under the lock any
     *     more
     */
    public synchronized void begin(LockProtectingWork acquired, Runnable release) {
        runningCount = 1;
        onEnd = release;
        guard = acquired;
    }

    /**
     * Records that the work will run to its end even if its caller cancels. If the work was started under other locks,
     * as in a nested {@code withLock}, those outer locks are also kept until the work has ended.
     */
    void markFinishOnCancel() {
        finishOnCancel = true;
        deferReleaseOfEnclosingLocks();
    }

    /**
     * Whether the work is running and is meant to run to its end even if its caller cancels. The result is always false
     * for the work of an elected leader, because that work never ends by itself.
     */
    public boolean isRunningWithFinishOnCancel() {
        return finishOnCancel && !leaderTerm && isRunning();
    }

    /**
     * Tells the work's locks that the work is starting, so that limits such as {@code holdAtLeast} begin to apply. This
     * is separate from {@link #begin} because it may send commands to Redis, which must not happen in a synchronized
     * method.
     */
    public void markLocksInUse() {
        WeakGrantList.forEach(grants, UndecoratedGrantedLock::onUsed);
    }

    /**
     * Returns the Reactor context in which the work runs. It consists of the caller's context, this scope, and any
     * entries that the acquired lock provides for its work.
     */
    public Context contextForWork(Context caller) {
        return CallContext.withWorkScope(WorkContext.of(Objects.requireNonNull(guard, "running").handle(), caller),
                this);
    }

    @Override
    public boolean isRunning() {
        return guard != null;
    }

    /**
     * Returns the lock that protects the work, or {@code null} before the work has begun and after all of it has ended.
     */
    public @Nullable LockProtectingWork protectingLock() {
        return guard;
    }

    /**
     * Delays the release of this call's lock, and of the locks of all enclosing calls, until the returned
     * {@code Disposable} is disposed. Skips any lock under which nothing is running any more.
     */
    public Disposable deferRelease() {
        if (!tryEnterAndDeferRelease()) {
            WorkScope enclosing = outer;
            return enclosing == null ? Disposables.disposed() : enclosing.deferRelease();
        }
        deferReleaseOfEnclosingLocks();
        Disposable.Swap once = Disposables.swap();
        once.replace(this::exitAndReleaseIfLast);
        return once;
    }

    /**
     * Keeps this call's lock and all enclosing locks held for an activity, such as a transaction, until the returned
     * {@code Disposable} is disposed.
     *
     * <p>This method also registers the activity with each of those locks. If a lock is revoked (taken from its
     * holder), the library deletes its Redis key only after the registered activities have stopped.
     */
    public Disposable deferRelease(ActivityAwaitedAfterCancel activity) {
        Disposable hold = deferRelease();
        setActivityRegisteredInChain(activity, true);
        return () -> {
            setActivityRegisteredInChain(activity, false);
            hold.dispose();
        };
    }

    private void setActivityRegisteredInChain(ActivityAwaitedAfterCancel activity, boolean registered) {
        for (WorkScope scope = this; scope != null; scope = scope.outer) {
            scope.setActivityRegistered(activity, registered);
        }
    }

    /**
     * Keeps the lock from being released until the caller makes a matching call to {@link #exitAndReleaseIfLast}.
     * Returns false, and does nothing, if the work under the lock has not begun or has already ended.
     */
    synchronized boolean tryEnterAndDeferRelease() {
        if (runningCount == 0) {
            return false;
        }
        runningCount++;
        return true;
    }

    /**
     * Records that one part of the work under the lock has ended, such as the work's publisher or a transaction in it.
     * Releases the lock if no other part is still running. Call this once for {@link #begin}, and once for each
     * successful {@link #tryEnterAndDeferRelease}.
     */
    public void exitAndReleaseIfLast() {
        Runnable release;
        Disposable enclosing;
        synchronized (this) {
            if (--runningCount > 0) {
                return;
            }
            release = Objects.requireNonNull(onEnd, "begun");
            enclosing = enclosingHold;
            // The code under the lock has ended, but a Reactor context that refers to this object can live on. Clear
            // these references, or that context would keep the finished code and its locks in memory.
            onEnd = null;
            enclosingHold = null;
            guard = null;
            grants = null;
            outer = innermostRunningScope(outer);
        }
        try {
            release.run();
        } finally {
            if (enclosing != null) {
                enclosing.dispose();
            }
        }
    }

    /**
     * Returns a {@code Mono} that completes when the lock is lost or released. It completes at once if the work under
     * the lock has not begun or has already ended.
     */
    public Mono<Void> whenLockEnded() {
        LockProtectingWork held = guard;
        return held == null ? Mono.empty() : held.lost().then();
    }

    /**
     * Returns a {@code Mono} that completes when everything that runs under the lock has ended, including, for example,
     * a transaction that is still rolling back. It completes at once if nothing is running.
     */
    public synchronized Mono<Void> whenEnded() {
        Runnable release = onEnd;
        if (release == null) {
            return Mono.empty();
        }
        Sinks.Empty<Void> ended = Sinks.empty();
        onEnd = () -> {
            release.run();
            ended.tryEmitEmpty();
        };
        return ended.asMono();
    }

    // ---- nesting ---------------------------------------------------------------------------------------------------

    @Nullable WorkScope outer() {
        return outer;
    }

    static @Nullable WorkScope innermostRunningScope(@Nullable WorkScope innermost) {
        WorkScope scope = innermost;
        while (scope != null && !scope.isRunning()) {
            scope = scope.outer;
        }
        return scope;
    }

    /**
     * Keeps the locks of outer calls from being released until the work of this call has ended. An outer call is, for
     * example, a {@code withLock} inside whose work this call was made.
     */
    public synchronized void deferReleaseOfEnclosingLocks() {
        WorkScope enclosing = outer;
        if (runningCount > 0 && enclosing != null && enclosingHold == null) {
            enclosingHold = enclosing.deferRelease();
        }
    }

    /**
     * Returns the locks on the given key that were acquired for this call, or for an outer call whose work is still
     * running. An outer call is, for example, a {@code withLock} inside whose work this call was made. The locks of the
     * innermost call come first.
     */
    public List<UndecoratedGrantedLock> findGrantsForKey(LockKey key) {
        List<UndecoratedGrantedLock> found = new ArrayList<>();
        for (WorkScope scope = this; scope != null; scope = scope.outer) {
            WeakGrantList.forEach(scope.grants, grant -> {
                if (grant.lockKey().equals(key)) {
                    found.add(grant);
                }
            });
        }
        return found;
    }

    /**
     * Emits an exception whenever an outer lock is lost. An outer lock belongs to a call, such as {@code withLock},
     * inside which this call is nested.
     *
     * <p>Losing an outer lock normally stops the nested code by cancelling it. But the option {@code finishOnCancel}
     * lets code keep running to its end despite a cancel. Without this {@code Flux}, such code would run on, unaware
     * that the outer lock is gone.
     */
    public Flux<LockLostException> enclosingLockLosses() {
        Flux<LockLostException> losses = Flux.empty();
        for (WorkScope scope = outer; scope != null; scope = scope.outer) {
            LockProtectingWork enclosing = scope.guard;
            if (enclosing != null) {
                losses = losses.mergeWith(enclosing.lost().map(enclosing::createLossError));
            }
        }
        return losses;
    }

    /**
     * An immutable linked list of weak references to the lock objects that one call has acquired.
     *
     * <p>The library detects that the application has abandoned a lock when the lock object is garbage collected. It
     * then stops renewing the key in Redis. The renewal task can reach this list, so strong references here would keep
     * an abandoned key locked forever.
     */
    private static final class WeakGrantList extends WeakReference<UndecoratedGrantedLock> {

        private final @Nullable WeakGrantList earlier;

        WeakGrantList(UndecoratedGrantedLock grant, @Nullable WeakGrantList earlier) {
            super(grant);
            this.earlier = earlier;
        }

        static void forEach(@Nullable WeakGrantList latest, Consumer<UndecoratedGrantedLock> action) {
            for (WeakGrantList link = latest; link != null; link = link.earlier) {
                UndecoratedGrantedLock grant = link.get();
                if (grant != null) {
                    action.accept(grant);
                }
            }
        }
    }
}
