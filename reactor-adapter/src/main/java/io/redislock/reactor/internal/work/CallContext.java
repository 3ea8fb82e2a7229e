package io.redislock.reactor.internal.work;

import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * What operators such as {@code withLock} and {@code singleFlight} tell the engine about one acquisition. It travels in
 * the Reactor context, because an application's decorator forwards only the public methods and their arguments.
 *
 * <p><b>The library's other context keys:</b>
 * <ul>
 * <li>{@link WorkScope} is set by {@code withLock} for its work. Nested calls, {@code RedisLock.current} and
 *     transactions read it.
 * <li>{@code EnclosingRequest.Provider} is set by the starter for each WebFlux request.
 * <li>{@link EnclosingLeader} is set by the starter for a {@code @Leader} method.
 * <li>{@code WorkKind.FINITE_STREAM} is set by the starter for a cron job.
 * <li>{@code NextCall} is set by the starter, with what it knows about one call.
 * <li>{@code DrainHold} is set by the starter for the calls that claim a cron job's tick.
 * <li>{@code Drain.STOPPING_FOR} is set by the starter for {@code close()}.
 * <li>{@link WorkTracker} is set by the starter for a transaction or a suspending {@code @Locked} function.
 * <li>{@code UsingWhenLocksToRelease} is set by {@code RedisLock.usingWhen} for its acquisition. It records each
 *     acquired lock, so that one that an operator such as {@code filter} discards is released too.
 * <li>{@link ReactorUsingWhen} is set by the engine for an acquisition that is the resource of that operator.
 * <li>{@link WorkEnd} is set by {@code withLock} for its release. It says that the work has succeeded, so the lease may
 *     be handed off.
 * <li>{@link BlockingWorkThreadMarker} is set by {@link ThreadLocalRestoringSubscriber} for a call from a blocking
 *     function, so that the result is not queued behind that function.
 * <li>{@code CallingThread} is set by {@link CallingThreadWork}, whose results bypass the configured scheduler.
 * <li>{@code CallerTracingContext} is set by {@link ThreadLocalRestoringSubscriber} under a tracing agent.
 * <li>{@code SingleFlight.LocksDecoratorHooks} is set by {@code ObservedLocks} and the starter, with their callbacks
 *     for one {@code singleFlight} call.
 * <li>{@code SingleFlight.SelfDeadlockDetectionKey} is set by {@code ValueLookupAndComputation} for a flight. It
 *     reveals a nested call for the same key, which would wait for itself.
 * <li>{@link ExpectedLockDeletionMarker} is set by the starter for the lock under which it loads a cache entry.
 * <li>{@code LocalHolds.ON_REVOKED} is set by the Actuator endpoint. {@code revoke} tells it how long the key will
 *     take to become free.
 * <li>{@code Drain.ON_WORK_TO_DRAIN} is set by the starter for the {@code close()} after an aborted startup. Its
 *     callback gets the key of the oldest lock that the drain waits for.
 * <li>Micrometer's observation of the held lock is set by {@code ObservedLock} through {@link WorkContext#within}, as
 *     the parent of the work's spans.
 * </ul>
 * The starter adds the keys {@code ContextAndCancellationBridge}, {@code NestedProxyReentrancy} and those of its
 * package {@code transaction}, which the engine never reads.
 *
 * <p><b>Thread-locals.</b> A blocking function has no Reactor context, so {@link BlockingWorkThreadMarker} is also kept
 * in a thread-local. The library's other thread-locals, as in {@code EventLoopBudget}, only record what
 * one thread is doing at the moment, so they need not follow a call to another thread.
 *
 * @param inheritedScope the innermost work whose Reactor context the call has inherited; that work may have ended
 * @param acquiringScope the work that will run under the requested lock; {@code null} for a plain {@code acquire}
 * @param ownedByUsingWhen whether a {@code RedisLock.usingWhen} is responsible for releasing the lock
 * @param hasAdmissionPriority whether the call continues an operation that was already admitted, as the second key of a
 *     {@code withLocks} does. Load shedding prefers such a call to new ones.
 * @param awaitedByRunningWork whether work under another lock waits for this call, as when a caller of a flight is
 *     inside a {@code withLock}. The drain lets that work finish, so it admits this call too.
 */
public record CallContext(@Nullable WorkScope inheritedScope, @Nullable WorkScope acquiringScope,
        boolean ownedByUsingWhen, @Nullable MultiKeyCallbacks multiKeyCallbacks, boolean hasAdmissionPriority,
        boolean awaitedByRunningWork) {

    private static final CallContext EMPTY = new CallContext(null, null, false, null, false, false);

    /** What the starter knows about the next call. Its work does not inherit that. */
    private enum NextCall { HAS_SINGLE_RESULT, SKIPS_IF_BUSY, MOVES_TO_SCHEDULER }

    /** Lets the acquisition of one key report to its multi-key call, or abort it. Each key has its own instance. */
    public interface MultiKeyCallbacks {

        /**
         * Called when the request has passed any decorators and reached the engine, which will call
         * {@link #onWaitStarted} if the key is busy.
         */
        void attachEngine(EngineClockAndStatus engine);

        /** Called when the key is busy, and its acquisition starts to wait or gives up. */
        void onWaitStarted();

        /**
         * Releases the keys acquired so far, and then ends the acquisition with {@code outcome}, which is empty or
         * fails.
         */
        void releaseAllAndAbort(Mono<?> outcome);
    }

    public static CallContext of(ContextView context) {
        CallContext call = Objects.requireNonNull(context.getOrDefault(CallContext.class, EMPTY));
        // A nested withLock or a Context.putAll can replace the WorkScope entry alone, and so outdate the stored
        // inheritedScope.
        WorkScope work = WorkScope.current(context);
        return work == call.inheritedScope ? call
                : new CallContext(work, call.acquiringScope, call.ownedByUsingWhen, call.multiKeyCallbacks,
                        call.hasAdmissionPriority, call.awaitedByRunningWork);
    }

    public @Nullable WorkScope inheritedOrThreadScope() {
        return inheritedScope == null ? BlockingWorkThreadMarker.scopeOfCurrentThread() : inheritedScope;
    }

    public @Nullable WorkScope enclosingRunningScope() {
        return WorkScope.innermostRunningScope(acquiringScope == null ? inheritedOrThreadScope()
                : acquiringScope.outer());
    }

    /**
     * Whether the call comes from running work, and so is admitted during the drain. A leader's term does not count,
     * because it normally never ends, and the drain does not wait for it. Nor does a stream whose part of the drain is
     * over. Call this on the caller's thread, because a blocking function is recognized by a thread-local.
     */
    public boolean isInsideRunningWork() {
        WorkScope scope = enclosingRunningScope();
        while (scope != null && !scope.isAwaitedByDrain()) {
            scope = WorkScope.innermostRunningScope(scope.outer());
        }
        return scope != null || awaitedByRunningWork || BlockingWorkThreadMarker.scopeOfCurrentThread() != null;
    }

    /** Gives the upcoming work the trackers of enclosing transactions that are not in the Reactor context. */
    public void setTransactionTrackers(List<WorkTracker> trackers) {
        Objects.requireNonNull(acquiringScope, "around work").setTransactionTrackers(trackers);
    }

    public boolean isForLeaderTerm() {
        return acquiringScope != null && acquiringScope.isLeaderTerm();
    }

    /** Whether the lock is for a publisher or a function on another thread, not for a coroutine or its caller. */
    public static boolean isForPipeline(ContextView acquisition) {
        WorkScope work = of(acquisition).acquiringScope;
        return work == null ? ReactorUsingWhen.of(acquisition) != null
                : work.subscriber() != null && !hasSingleResult(acquisition);
    }

    static Context withScopeOfUpcomingWork(Context caller, WorkScope scope) {
        CallContext call = of(caller);
        return new CallContext(call.inheritedScope, scope, false, call.multiKeyCallbacks, call.hasAdmissionPriority,
                call.awaitedByRunningWork).storeIn(caller);
    }

    /** Says that the work of the next {@code withLockMany} emits one value at most, and so is no stream. */
    public static Context withSingleResult(Context caller) {
        return caller.put(NextCall.HAS_SINGLE_RESULT, true);
    }

    static boolean hasSingleResult(ContextView caller) {
        return caller.hasKey(NextCall.HAS_SINGLE_RESULT);
    }

    /** Says that the next call completes empty if its key is busy. */
    public static Context withSkipIfBusy(Context caller) {
        return caller.put(NextCall.SKIPS_IF_BUSY, true);
    }

    public static boolean skipsIfBusy(ContextView caller) {
        return caller.hasKey(NextCall.SKIPS_IF_BUSY);
    }

    /** Says that the next call's work moves to the configured scheduler itself, so its grant need not queue there. */
    public static Context withOwnMoveToScheduler(Context caller) {
        return caller.put(NextCall.MOVES_TO_SCHEDULER, true);
    }

    static boolean movesToScheduler(ContextView caller) {
        return caller.hasKey(NextCall.MOVES_TO_SCHEDULER);
    }

    public static Context withUsingWhenOwnership(Context acquiring) {
        CallContext call = of(acquiring);
        return new CallContext(call.inheritedScope, call.acquiringScope, true, call.multiKeyCallbacks,
                call.hasAdmissionPriority, call.awaitedByRunningWork).storeIn(acquiring);
    }

    /**
     * Returns a context for code that releases its own locks, such as the work of a {@code withLock}.
     * {@code RedisLock.usingWhen} would otherwise release every lock that is acquired inside its resource publisher.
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

    public static Context asAwaitedByRunningWork(Context caller) {
        CallContext call = of(caller);
        return new CallContext(call.inheritedScope, call.acquiringScope, call.ownedByUsingWhen,
                call.multiKeyCallbacks, call.hasAdmissionPriority, true).storeIn(caller);
    }

    public static Context withAdmissionPriority(Context caller) {
        CallContext call = of(caller);
        return new CallContext(call.inheritedScope, call.acquiringScope, call.ownedByUsingWhen,
                call.multiKeyCallbacks, true, call.awaitedByRunningWork).storeIn(caller);
    }

    /**
     * Returns a context for a call that neither delays its caller's locks and transaction, nor ends with them.
     *
     * @param forRunningWork see {@link #awaitedByRunningWork}
     */
    public static Context withoutEnclosingWork(Context caller, boolean forRunningWork) {
        CallContext call = of(caller);
        return new CallContext(null, null, false, call.multiKeyCallbacks, call.hasAdmissionPriority,
                call.awaitedByRunningWork || forRunningWork)
                .storeIn(caller.delete(WorkScope.class).delete(WorkTracker.class));
    }

    static Context withWorkScope(Context caller, WorkScope scope) {
        Context unowned = withoutUsingWhenOwnership(caller);
        CallContext call = of(unowned);
        Context work = unowned.put(WorkScope.class, scope).delete(NextCall.HAS_SINGLE_RESULT)
                .delete(NextCall.SKIPS_IF_BUSY).delete(NextCall.MOVES_TO_SCHEDULER);
        // The work must not inherit awaitedByRunningWork, or a background task that outlives it could still acquire
        // locks during the drain. The work's own calls are admitted anyway.
        return call.awaitedByRunningWork
                ? new CallContext(scope, call.acquiringScope, false, call.multiKeyCallbacks, call.hasAdmissionPriority,
                        false).storeIn(work) : work;
    }

    private Context storeIn(Context caller) {
        return caller.put(CallContext.class, this);
    }
}
