package io.redislock.reactor.internal.flight;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.work.BlockingWorkThreadMarker;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
import io.redislock.reactor.internal.work.GuardedWork;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * One load of a missing value for {@code singleFlight}, called a flight. Within one {@code ReactiveRedisLocks},
 * concurrent callers that need the same key share one flight. The flight has its own subscription, so one caller's
 * cancellation or failure does not affect the others.
 *
 * <p>The flight takes the lock, looks the value up again, and computes it if it is still missing. It then releases the
 * lock and gives all callers the result. New callers can join until the result is known. If all callers leave before
 * the computation has begun, the flight is cancelled.
 *
 * <p>Each caller's options set a maximum wait, which applies as follows:
 * <ul>
 *   <li>For the first caller, the maximum covers only the wait for the lock, as in {@code withLock}. The flight always
 *       makes at least one attempt. If this wait runs out, the flight requests the lock again for the remaining
 *       callers.
 *   <li>For a later caller, the maximum covers the whole wait for the result, including the computation.
 * </ul>
 *
 * <p>This object's monitor guards the set of callers. No application code runs under that monitor.
 */
final class SingleFlightExecution<T> {

    private final SingleFlightRegistry flightRegistry;
    private final LockKey key;
    private final FlightCaller<T> firstCaller;
    private final ValueLookupAndComputation<T> loader;
    private final ValueLookupAndComputation.LockRunner<T> lockRunner;
    private final Set<FlightCaller<T>> callers = new LinkedHashSet<>();
    private final Disposable.Composite subscriptions = Disposables.composite();
    private boolean closedToNewCallers;
    private boolean computing;
    private long acquiredNanos;
    private volatile @Nullable RedisLock lock;

    SingleFlightExecution(SingleFlightRegistry flightRegistry, LockKey key, FlightCaller<T> firstCaller,
            ValueLookupAndComputation.LockRunner<T> lockRunner) {
        this.lockRunner = lockRunner;
        this.flightRegistry = flightRegistry;
        this.key = key;
        this.firstCaller = firstCaller;
        this.loader = firstCaller.loader();
        callers.add(firstCaller);
    }

    void start() {
        firstCaller.setCancelHandler(() -> removeCancelledCaller(firstCaller));
        boolean nested = firstCaller.isCalledFromLockedWork();
        acquireAndLoad(loader.options(), CallContext.withoutEnclosingWork(firstCaller.context(), nested), failure -> {
            if (failure instanceof LockNotAcquiredException && lock == null) {
                dismissCallersAndReacquireForRest(firstCaller::equals, caller -> loader.lookUpOrFail(failure));
            } else {
                failCallersOrRetryForNested(failure, nested);
            }
        });
    }

    /**
     * Adds a caller to those that share this {@code singleFlight} computation, and starts the timer that limits the
     * caller's wait. Returns false if this computation no longer accepts callers; the caller then needs a new one.
     *
     * @throws LockUnavailableException if the process is overloaded or Redis is unreachable
     */
    boolean tryJoin(FlightCaller<T> caller) {
        RedisLock held = lock;
        if (held != null && !held.isAcquired()) {
            // This computation has lost or released its lock, so the caller must start a new one. Otherwise the caller
            // could fail because of a loss that happened before it arrived.
            closeToNewCallers();
            return false;
        }
        Disposable admissionSlot = caller.admitAsPending(key, callerCount());
        if (!tryAddCaller(caller)) {
            admissionSlot.dispose();
            return false;
        }
        caller.startWaitTimer(admissionSlot,
                waited -> removeAndFinishCaller(caller, caller.loader().lookUpOrFail(notAcquiredError(waited))));
        caller.setCancelHandler(() -> removeCancelledCaller(caller));
        return true;
    }

    private void acquireAndLoad(LockOptions options, Context context, Consumer<Throwable> onError) {
        // One caller may have called singleFlight from blocking code that holds another lock. A thread-local then marks
        // every lock call on this thread as nested in that outer lock. Clear the thread-local while subscribing.
        // Otherwise the computation, which all callers share, would be tied to that one caller's lock and could end
        // with it.
        BlockingWorkThreadMarker blockedThread = BlockingWorkThreadMarker.swapCurrent(null);
        try {
            if (!isClosedToNewCallers()) {
                // The caller that started this computation may be blocking its thread until the result arrives. The
                // Reactor context records that thread, so subscribe with that entry intact. The library then keeps the
                // computation's tasks off the blocked thread, where they would never run.
                subscriptions.add(lockRunner.withLock(options, this::loadUnderLock).singleOptional()
                        .subscribe(value -> finishAllCallers(caller -> Mono.justOrEmpty(value)), onError, null,
                                context));
            }
        } catch (Throwable fatal) {
            // Reactor throws fatal errors instead of signalling them. Without this catch, this computation would never
            // end, and later callers for the same key would wait for its result in vain.
            failAllCallers(fatal);
        } finally {
            BlockingWorkThreadMarker.swapCurrent(blockedThread);
        }
    }

    /**
     * Looks the value up again under the lock, and computes it if it is still missing. Losing the lock cancels the
     * returned {@code Mono}. Once that {@code Mono} has completed, failed or been cancelled, no more callers can join
     * this computation to share its result.
     */
    private Mono<T> loadUnderLock(RedisLock acquired) {
        acquiredNanos = flightRegistry.time.nanoTime();
        lock = acquired;
        return loader.lookUpOrCompute(acquired, this::tryBeginComputing).doOnTerminate(this::closeToNewCallers)
                .doOnCancel(this::closeToNewCallers);
    }

    /**
     * Handles a failure of the one {@code withLock} that loads a value for several {@code singleFlight} callers.
     * Normally, all those callers fail.
     *
     * <p>A caller that already holds another lock may get a second chance. During shutdown or overload, the library
     * rejects ordinary lock requests, but may still accept requests from lock holders, so that they can finish. So if
     * an ordinary request fails to acquire the lock with a {@code LockUnavailableException}, this method repeats it for
     * the lock holders. The remaining callers fail.
     *
     * @param nested whether the failed request was already made for a caller that holds another lock. If so, the
     *     request is not repeated.
     */
    private void failCallersOrRetryForNested(Throwable failure, boolean nested) {
        if (failure instanceof LockUnavailableException && lock == null && !nested) {
            dismissCallersAndReacquireForRest(caller -> !caller.isCalledFromLockedWork(), errorPerCaller(failure));
        } else {
            failAllCallers(failure);
        }
    }

    /**
     * Handles a failure to acquire the lock, for which several callers of {@code singleFlight} may be waiting. Ends the
     * wait of the callers that match {@code affected}. The caller that first requested the lock is always among them.
     * Then requests the lock again for the remaining callers. The new request has no time limit, because each of those
     * callers has its own timeout.
     */
    private void dismissCallersAndReacquireForRest(Predicate<FlightCaller<T>> affected,
            Function<FlightCaller<T>, Mono<T>> outcome) {
        copyCallers().stream().filter(affected).forEach(caller -> removeAndFinishCaller(caller, outcome.apply(caller)));
        boolean nested = copyCallers().stream().anyMatch(FlightCaller::isCalledFromLockedWork);
        // Acquire the lock again on behalf of the callers that still wait for the value. Each of these callers counts
        // toward the process's limit on unfinished calls, and the acquisition counts as one more call. The callers
        // alone could fill that limit, and the acquisition that they need would then be refused. So give the
        // acquisition priority in load shedding.
        acquireAndLoad(WaitBudget.withEndlessWait(loader.options()),
                CallContext.withAdmissionPriority(CallContext.withoutEnclosingWork(firstCaller.context(), nested)),
                failure -> failCallersOrRetryForNested(failure, nested));
    }

    private LockNotAcquiredException notAcquiredError(Duration waited) {
        RedisLock held = lock;
        return held == null ? new LockNotAcquiredException(key.name(), 1, waited, null)
                : new LockNotAcquiredException(key.name(), 1, waited, held.remaining(),
                        Duration.ofNanos(flightRegistry.time.nanoTime() - acquiredNanos));
    }

    private void removeCancelledCaller(FlightCaller<T> caller) {
        if (removeCallerCancellingUnwantedLoad(caller)) {
            caller.disposeWaitResources();
        }
    }

    private void removeAndFinishCaller(FlightCaller<T> caller, Mono<T> outcome) {
        if (removeCallerCancellingUnwantedLoad(caller)) {
            caller.finishWith(outcome);
        }
    }

    private boolean removeCallerCancellingUnwantedLoad(FlightCaller<T> caller) {
        synchronized (this) {
            if (!callers.remove(caller)) {
                return false;
            }
            if (!callers.isEmpty() || computing) {
                return true;
            }
            closeToNewCallers();
        }
        // No caller wants the value any more, and its computation has not begun, so cancel the load. Cancelling runs
        // the application's cancel handlers, which may be slow. If the current thread is the library's timer thread,
        // cancel on another thread, so that those handlers cannot delay other timeouts.
        flightRegistry.signals.runOffTimerThread(subscriptions::dispose);
        return true;
    }

    private void failAllCallers(Throwable failure) {
        RedisLock held = lock;
        // If the lock was acquired but all callers have stopped waiting, no caller receives this error, so log it.
        // Loads for a Spring cache are exempt. They normally report their own failures as result values, so an error
        // here usually just says that the lock was lost. A cache load carries on without its lock, so logging that
        // error would be a false alarm.
        if (!finishAllCallers(errorPerCaller(failure)) && held != null
                && !ExpectedLockDeletionMarker.isMarked(firstCaller.context())) {
            GuardedWork.logUnawaited(held, failure);
        }
    }

    /**
     * Returns a function that creates a failing {@code Mono} for each caller. The first caller gets the original error.
     * The others get the result of {@link FlightErrorCopier#copyForOtherCaller}.
     *
     * <p>Each {@code Mono} is wrapped in {@code hide()}, which makes {@code flatMap} subscribe to it instead of
     * evaluating it directly. A direct evaluation would throw a fatal error, such as a {@code LinkageError}, instead of
     * passing it to {@code onError}.
     */
    private Function<FlightCaller<T>, Mono<T>> errorPerCaller(Throwable failure) {
        // Copy the error now, before the first caller gets the original. That caller may be running inside an outer
        // withLock, which would mark the exception object as "thrown by application code". The other callers would then
        // get that marked exception too. They would fail with it, even if they have a fallback for an unavailable lock,
        // because such fallbacks skip marked exceptions.
        Throwable template = FlightErrorCopier.copyForOtherCaller(failure);
        return caller -> Mono.<T>error(() -> caller == firstCaller ? failure
                : FlightErrorCopier.copyForOtherCaller(template)).hide();
    }

    /**
     * Delivers a result or error to every caller that is waiting for this shared computation, and stops new callers
     * from joining. Returns whether any caller was waiting.
     */
    private boolean finishAllCallers(Function<FlightCaller<T>, Mono<T>> outcome) {
        List<FlightCaller<T>> all;
        synchronized (this) {
            closeToNewCallers();
            all = copyCallers();
            callers.clear();
        }
        all.forEach(caller -> caller.finishWith(outcome.apply(caller)));
        return !all.isEmpty();
    }

    private synchronized boolean tryAddCaller(FlightCaller<T> caller) {
        return !closedToNewCallers && callers.add(caller);
    }

    private synchronized boolean tryBeginComputing() {
        computing = !closedToNewCallers;
        return computing;
    }

    private synchronized void closeToNewCallers() {
        closedToNewCallers = true;
        // Remove this computation from the map of running computations before leaving the monitor. Otherwise a new
        // caller could fail to join it, look in the map again, and find the same closed computation.
        flightRegistry.remove(key, this);
    }

    private synchronized boolean isClosedToNewCallers() {
        return closedToNewCallers;
    }

    private synchronized int callerCount() {
        return callers.size();
    }

    private synchronized List<FlightCaller<T>> copyCallers() {
        return List.copyOf(callers);
    }
}
