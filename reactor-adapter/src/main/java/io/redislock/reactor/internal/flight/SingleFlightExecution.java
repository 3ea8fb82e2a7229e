package io.redislock.reactor.internal.flight;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.operator.Subscriptions;
import io.redislock.reactor.internal.work.BlockingWorkThreadMarker;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EnclosingRequest;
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
 * One flight. It has its own subscription, so one caller's cancellation or failure does not affect the others.
 *
 * <p>The flight takes the lock, looks the value up again, and computes it if it is still missing. It then releases the
 * lock and gives all callers the result. New callers can join until the result is known. If all callers leave before
 * the computation has begun, the flight is cancelled.
 *
 * <p>The first caller's maximum wait covers only the wait for the lock, as in {@code withLock}, and allows at least one
 * attempt. If it runs out, the flight acquires again for the remaining callers. A later caller has a timer, and its
 * maximum covers the whole wait for the result, including the computation.
 *
 * <p>No application code runs under this object's monitor.
 */
final class SingleFlightExecution<T> {

    private final SingleFlightRegistry flightRegistry;
    private final LockKey key;
    private final FlightCaller<T> firstCaller;
    private final ValueLookupAndComputation<T> loader;
    private final ValueLookupAndComputation.LockRunner<T> lockRunner;
    @GuardedBy("this")
    private final Set<FlightCaller<T>> callers = new LinkedHashSet<>();
    private final Disposable.Composite subscriptions = Disposables.composite();
    @GuardedBy("this")
    private boolean closedToNewCallers;
    @GuardedBy("this")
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
                dismissAndReacquire(firstCaller::equals, caller -> loader.lookUpOrFail(failure));
            } else {
                failCallersOrRetryForNested(failure, nested);
            }
        });
    }

    /**
     * Returns false if the flight is closed to new callers.
     *
     * @throws LockUnavailableException if the process is overloaded or Redis is unreachable
     */
    boolean tryJoin(FlightCaller<T> caller) {
        RedisLock held = lock;
        if (held != null && !held.isAcquired()) {
            // The caller needs a new flight, or it could fail because of a loss that happened before it arrived.
            closeToNewCallers();
            return false;
        }
        Disposable admissionSlot = caller.admitAsPending(key, callerCount());
        if (!tryAddCaller(caller)) {
            admissionSlot.dispose();
            return false;
        }
        caller.startWaitTimer(admissionSlot, waited -> removeAndFinishCaller(caller,
                caller.loader().lookUpOrFail(notAcquiredError(waited, caller.loader().options()))));
        caller.setCancelHandler(() -> removeCancelledCaller(caller));
        return true;
    }

    private void acquireAndLoad(LockOptions options, Context context, Consumer<Throwable> onError) {
        // If the call comes from a blocking function under another lock, a thread-local marks every call on this thread
        // as nested in that work. Clear it, or the shared flight would be tied to that caller's lock and could end with
        // it.
        BlockingWorkThreadMarker blockedThread = BlockingWorkThreadMarker.swapCurrent(null);
        try {
            if (!isClosedToNewCallers()) {
                // The first caller may be blocking its thread until the result arrives. The context still records that
                // thread, so that the engine keeps the flight's tasks off it, where they would never run.
                subscriptions.add(Subscriptions.untilDisposed(
                        lockRunner.withLock(options, this::loadUnderLock).singleOptional(),
                        value -> finishAllCallers(caller -> Mono.justOrEmpty(value)), onError,
                        // A flight belongs to no single request, and finishes whether or not its callers leave.
                        context.delete(EnclosingRequest.Provider.class)));
            }
        } catch (Throwable fatal) {
            // Reactor throws fatal errors instead of signalling them. The flight would never end, and later callers
            // would wait for it in vain.
            failAllCallers(fatal);
        } finally {
            BlockingWorkThreadMarker.swapCurrent(blockedThread);
        }
    }

    private Mono<T> loadUnderLock(RedisLock acquired) {
        acquiredNanos = flightRegistry.time.nanoTime();
        lock = acquired;
        return loader.lookUpOrCompute(acquired, this::tryBeginComputing).doOnTerminate(this::closeToNewCallers)
                .doOnCancel(this::closeToNewCallers);
    }

    /**
     * During a drain or an overload, the engine may still admit a nested call when it turns others away. So if an
     * ordinary acquisition finds the lock unavailable, it is repeated for the nested callers, and the others fail.
     *
     * @param nested whether the failed acquisition was already made for a nested caller
     */
    private void failCallersOrRetryForNested(Throwable failure, boolean nested) {
        if (failure instanceof LockUnavailableException && lock == null && !nested) {
            dismissAndReacquire(caller -> !caller.isCalledFromLockedWork(), errorPerCaller(failure));
        } else {
            failAllCallers(failure);
        }
    }

    /**
     * Ends the wait of the affected callers, which always include the first, and acquires again for the rest. That
     * acquisition has no time limit, because each remaining caller has its own timer.
     */
    private void dismissAndReacquire(Predicate<FlightCaller<T>> affected,
            Function<FlightCaller<T>, Mono<T>> outcome) {
        copyCallers().stream().filter(affected).forEach(caller -> removeAndFinishCaller(caller, outcome.apply(caller)));
        boolean nested = copyCallers().stream().anyMatch(FlightCaller::isCalledFromLockedWork);
        // The acquisition needs priority, because the flight's own callers could fill maxPending and get it refused.
        acquireAndLoad(WaitBudget.withEndlessWait(loader.options()),
                CallContext.withAdmissionPriority(CallContext.withoutEnclosingWork(firstCaller.context(), nested)),
                failure -> failCallersOrRetryForNested(failure, nested));
    }

    private LockNotAcquiredException notAcquiredError(Duration waited, LockOptions options) {
        RedisLock held = lock;
        return LockNotAcquiredException.limitedBy(key.name(), 1, waited, held == null ? null : held.remaining(),
                held == null ? null : Duration.ofNanos(flightRegistry.time.nanoTime() - acquiredNanos), options);
    }

    private void removeCancelledCaller(FlightCaller<T> caller) {
        if (tryRemoveCaller(caller)) {
            caller.disposeWaitResources();
        }
    }

    private void removeAndFinishCaller(FlightCaller<T> caller, Mono<T> outcome) {
        if (tryRemoveCaller(caller)) {
            caller.finishWith(outcome);
        }
    }

    private boolean tryRemoveCaller(FlightCaller<T> caller) {
        synchronized (this) {
            if (!callers.remove(caller)) {
                return false;
            }
            if (!callers.isEmpty() || computing) {
                return true;
            }
            closeToNewCallers();
        }
        // Cancelling runs the application's cancel handlers, which may be slow and must not delay other timeouts.
        flightRegistry.signals.runOffTimerThread(subscriptions::dispose);
        return true;
    }

    private void failAllCallers(Throwable failure) {
        RedisLock held = lock;
        // Log an error that no caller is left to receive. Loads for a Spring cache are exempt: they normally report
        // their failures as values, so an error here is usually a loss. Such a load carries on without its lock, so the
        // log line would be a false alarm.
        if (!finishAllCallers(errorPerCaller(failure)) && held != null
                && !ExpectedLockDeletionMarker.isMarked(firstCaller.context())) {
            GuardedWork.logUnawaited(held, failure);
        }
    }

    /**
     * Without {@code hide()}, {@code flatMap} would evaluate each {@code Mono} inline, and a fatal error such as a
     * {@code LinkageError} would be thrown instead of reaching the subscriber.
     */
    private Function<FlightCaller<T>, Mono<T>> errorPerCaller(Throwable failure) {
        // Copy the error before the first caller gets the original, which an outer withLock could mark as an error of
        // its work. The other callers would then get the marked error, and their fallbacks would skip it.
        Throwable template = FlightErrorCopier.copyForOtherCaller(failure);
        return caller -> Mono.<T>error(() -> caller == firstCaller ? failure
                : FlightErrorCopier.copyForOtherCaller(template)).hide();
    }

    /** Returns whether any caller was waiting. */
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
        // Do this under the monitor, or a caller that failed to join could find the same closed flight again.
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
