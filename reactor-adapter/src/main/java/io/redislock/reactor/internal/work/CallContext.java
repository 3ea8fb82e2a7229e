package io.redislock.reactor.internal.work;

import java.util.Objects;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Facts about one request for a lock, carried in the Reactor context. Here, <i>work</i> is the application's code that
 * runs under a lock, and a {@link WorkScope} tracks one run of such code.
 *
 * <p>Operators such as {@code withLock} write this record for the <i>engine</i>, the part of the library that acquires
 * and holds leases. The operators reach the engine through the public {@code ReactiveRedisLocks} interface, which the
 * application may wrap in its own decorators. A decorator forwards only the public methods and their arguments, so
 * internal facts cannot travel that way. The Reactor context, however, passes through a decorator.
 *
 * <p><b>All of the library's context keys.</b> This record is only one of the entries that the library puts in a
 * Reactor context. The following list gives an overview of those entries.
 * <ul>
 * <li>{@link WorkScope} is set by {@code withLock} for its work. Nested calls, {@code RedisLock.current} and
 *     transactions find the enclosing work there.
 * <li>{@code CallContext} is set by operators such as {@code withLock} and {@code singleFlight} when they request a
 *     lock. It names the work that will run under that lock.
 * <li>{@code UsingWhenLocksToRelease} is set by {@code RedisLock.usingWhen} for its acquisition. An operator such as
 *     {@code filter} may discard an acquired lock before it reaches {@code usingWhen}. This entry records each acquired
 *     lock, so that a discarded lock is released too.
 * <li>{@link WorkEnd} is set by {@code withLock} for its release. It says that the work has succeeded, so the lease may
 *     pass directly to the next waiting call in this process.
 * <li>{@link BlockingWorkThreadMarker} is set by {@link ThreadLocalRestoringSubscriber}. It says that the call comes
 *     from blocking work, which may block its thread until the call ends. The library then avoids that thread's
 *     scheduler, because a result that is queued behind the blocked work would never be delivered.
 * <li>{@code CallerTracingContext} is set by {@link ThreadLocalRestoringSubscriber} under a tracing agent. It holds the
 *     caller's trace, because the call's commands and signals often run while another caller's trace is current.
 * <li>{@code SingleFlight.LocksDecoratorHooks} is set by {@code ObservedLocks} and the Spring Boot starter for one
 *     {@code singleFlight} call. It holds their callbacks, such as one that observes the acquisition of the lock.
 * <li>{@code SingleFlight.SelfDeadlockDetectionKey} is set by {@code ValueLookupAndComputation} for the computation of
 *     a {@code singleFlight}. It reveals a nested call for the same key, which would wait for itself.
 * <li>{@link ExpectedLockDeletionMarker} is set by the Spring Boot starter for the lock under which it loads a cache
 *     entry. Evicting the entry deletes that lock's Redis key on purpose, so the library reports a normal release
 *     instead of a lost lock. Such a lock also never passes directly to the next waiting call. An eviction aimed at the
 *     previous holder could still be on its way to Redis, and would then delete the new holder's lock.
 * <li>{@code TimeUntilFreeAfterRevoke} is set by the Actuator endpoint when it revokes a lock. The {@code revoke} call
 *     stores in it how long the key will take to become free.
 * <li>Micrometer's observation of the held lock is set by {@code ObservedLock} for the work, through the method
 *     {@link WorkContext#within}. The observation becomes the parent of the work's spans.
 * </ul>
 * The starter adds the keys {@code ContextAndCancellationBridge}, {@code NestedProxyReentrancy},
 * {@code RunningCoroutines}, {@code LockInsideTransactionWarnings} and {@code GuardedTransaction}, which the engine
 * never reads.
 *
 * <p><b>Thread-locals.</b> A blocking function has no Reactor context, so {@link BlockingWorkThreadMarker} is also kept
 * in a thread-local. The library's other thread-locals only record what one thread is doing at the moment, so they need
 * not follow a call to another thread. Examples are in {@code ApplicationCodeLoopTimeBudget},
 * {@code PerCallerCacheEntryLoad} and {@code NestedReplies} (in {@code test-locks}).
 *
 * @param inheritedScope the innermost work whose Reactor context the call has inherited; that work may have ended
 * @param acquiringScope the work that will run under the requested lock; {@code null} for a plain {@code acquire},
 *     which has no work
 * @param ownedByUsingWhen whether the lock is acquired for a {@code RedisLock.usingWhen}, which is then responsible for
 *     releasing the lock
 * @param multiKeyCallbacks the callbacks for this key if the caller acquires several keys together; otherwise
 *     {@code null}
 * @param hasAdmissionPriority whether the call continues an operation that load shedding has already let in, as the
 *     second key of a {@code withLocks} does. Load shedding then prefers this call to new operations.
 * @param awaitedByRunningWork whether code that already holds another lock is waiting for the result of this call. For
 *     example, {@code singleFlight} acquires one lock for all its callers, and one of those callers may be inside a
 *     {@code withLock}. Shutdown lets code that holds a lock finish, so it still accepts such a call.
 */
public record CallContext(@Nullable WorkScope inheritedScope, @Nullable WorkScope acquiringScope,
        boolean ownedByUsingWhen, @Nullable MultiKeyCallbacks multiKeyCallbacks, boolean hasAdmissionPriority,
        boolean awaitedByRunningWork) {

    private static final CallContext EMPTY = new CallContext(null, null, false, null, false, false);

    /**
     * Lets the code that acquires one key report its progress to a multi-key call such as {@code withLocks}, or abort
     * that call. There is one instance per key.
     */
    public interface MultiKeyCallbacks {

        /**
         * Called when the request for one of the keys has passed any decorators and reached the library's lock
         * implementation. The implementation will call {@link #onWaitStarted} if that key is busy.
         */
        void attachEngine(EngineClockAndStatus engine);

        /**
         * Called when the key that these callbacks belong to is busy, and its acquisition starts to wait or gives up.
         * Each key of a multi-key call has its own callbacks.
         */
        void onWaitStarted();

        /**
         * Releases all keys acquired so far, and then ends the whole multi-key acquisition with the signal of
         * {@code outcome}, which either completes empty or fails.
         */
        void releaseAllAndAbort(Mono<?> outcome);
    }

    /**
     * Returns the {@code CallContext} that is stored in the given Reactor context, or default values if none is stored.
     *
     * <p>The stored value of {@link #inheritedScope} may be outdated. So this method takes that one field from the
     * Reactor context's separate {@link WorkScope} entry, or sets the field to {@code null} if there is no such entry.
     */
    public static CallContext of(ContextView context) {
        CallContext call = Objects.requireNonNull(context.getOrDefault(CallContext.class, EMPTY));
        // The Reactor context has two separate entries: a CallContext, and a WorkScope that identifies the enclosing
        // withLock. The CallContext keeps a copy of the WorkScope in its field inheritedScope. A nested withLock or a
        // Context.putAll can replace the WorkScope entry alone. The copy would then identify the wrong withLock, so
        // update the copy if it differs.
        WorkScope work = WorkScope.current(context);
        return work == call.inheritedScope ? call
                : new CallContext(work, call.acquiringScope, call.ownedByUsingWhen, call.multiKeyCallbacks,
                        call.hasAdmissionPriority, call.awaitedByRunningWork);
    }

    /**
     * Returns the {@code WorkScope} of the enclosing call, such as an outer {@code withLock}, or {@code null} if there
     * is none. Reactive code passes it in the Reactor context ({@link #inheritedScope}). Blocking code has no such
     * context, so a thread-local is the fallback.
     */
    public @Nullable WorkScope inheritedOrThreadScope() {
        return inheritedScope == null ? BlockingWorkThreadMarker.scopeOfCurrentThread() : inheritedScope;
    }

    /**
     * Returns the {@code WorkScope} of the nearest enclosing call, such as an outer {@code withLock}, whose work is
     * still running. Returns {@code null} if there is none.
     */
    public @Nullable WorkScope enclosingRunningScope() {
        return WorkScope.innermostRunningScope(acquiringScope == null ? inheritedOrThreadScope()
                : acquiringScope.outer());
    }

    /**
     * Whether the call comes from code that is already running under a lock, such as inside a {@code withLock}.
     * Shutdown still accepts such calls, so that the code can finish.
     *
     * <p>An elected leader holds a lock too, but shutdown does not wait for a leader to finish. So the lock of a
     * leader election does not count.
     *
     * <p>Call this on the caller's thread, because blocking code is recognized by a thread-local.
     */
    public boolean isInsideRunningWork() {
        WorkScope scope = enclosingRunningScope();
        // Skip code that runs as an elected leader. Such code normally never ends, so shutdown does not wait for it to
        // finish.
        while (scope != null && scope.isLeaderTerm()) {
            scope = WorkScope.innermostRunningScope(scope.outer());
        }
        return scope != null || awaitedByRunningWork || BlockingWorkThreadMarker.scopeOfCurrentThread() != null;
    }

    /** Whether the call acquires the lock for a candidate in a leader election. */
    public boolean isForLeaderTerm() {
        return acquiringScope != null && acquiringScope.isLeaderTerm();
    }

    static Context withScopeOfUpcomingWork(Context caller, WorkScope scope) {
        CallContext call = of(caller);
        return new CallContext(call.inheritedScope, scope, false, call.multiKeyCallbacks, call.hasAdmissionPriority,
                call.awaitedByRunningWork).storeIn(caller);
    }

    public static Context withUsingWhenOwnership(Context acquiring) {
        CallContext call = of(acquiring);
        return new CallContext(call.inheritedScope, call.acquiringScope, true, call.multiKeyCallbacks,
                call.hasAdmissionPriority, call.awaitedByRunningWork).storeIn(acquiring);
    }

    /**
     * Returns a context for code that releases its own locks, such as the work of a {@code withLock}. Normally,
     * {@code RedisLock.usingWhen} releases every lock that is acquired inside its resource publisher. It leaves alone
     * the locks that are acquired with this context.
     */
    public static Context withoutUsingWhenOwnership(Context caller) {
        CallContext call = of(caller);
        return !call.ownedByUsingWhen ? caller
                : new CallContext(call.inheritedScope, null, false, call.multiKeyCallbacks, call.hasAdmissionPriority,
                        call.awaitedByRunningWork).storeIn(caller);
    }

    public static Context withMultiKeyCallbacks(Context caller, MultiKeyCallbacks callbacks) {
        CallContext call = of(caller);
        return new CallContext(call.inheritedScope, call.acquiringScope, call.ownedByUsingWhen, callbacks,
                call.hasAdmissionPriority, call.awaitedByRunningWork).storeIn(caller);
    }

    public static Context withAdmissionPriority(Context caller) {
        CallContext call = of(caller);
        return new CallContext(call.inheritedScope, call.acquiringScope, call.ownedByUsingWhen,
                call.multiKeyCallbacks, true, call.awaitedByRunningWork).storeIn(caller);
    }

    /**
     * Returns a context for a call that is independent of any locks that its caller holds. The call does not delay the
     * release of those locks, and does not end when they end.
     *
     * @param forRunningWork whether code that runs under a lock needs the result of the call. Shutdown lets such code
     *     finish, so it must allow this call too.
     */
    public static Context withoutEnclosingWork(Context caller, boolean forRunningWork) {
        CallContext call = of(caller);
        return new CallContext(null, null, false, call.multiKeyCallbacks, call.hasAdmissionPriority,
                call.awaitedByRunningWork || forRunningWork)
                .storeIn(caller.delete(WorkScope.class));
    }

    /**
     * Returns the Reactor context for work that runs under a lock: the caller's context plus {@code scope}, which
     * tracks whether that work is still running.
     */
    static Context withWorkScope(Context caller, WorkScope scope) {
        Context unowned = withoutUsingWhenOwnership(caller);
        CallContext call = of(unowned);
        Context work = unowned.put(WorkScope.class, scope);
        // The flag awaitedByRunningWork lets a lock request succeed even during shutdown. The code that is about to run
        // under this lock must not inherit the flag. Otherwise a background task that outlives this code could still
        // acquire locks during shutdown. The code itself loses nothing, because shutdown accepts requests from code
        // that is running under a lock anyway.
        return call.awaitedByRunningWork
                ? new CallContext(scope, call.acquiringScope, false, call.multiKeyCallbacks, call.hasAdmissionPriority,
                        false).storeIn(work) : work;
    }

    private Context storeIn(Context caller) {
        return caller.put(CallContext.class, this);
    }
}
