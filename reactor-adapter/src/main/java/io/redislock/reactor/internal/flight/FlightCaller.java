package io.redislock.reactor.internal.flight;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.work.CallContext;
import java.time.Duration;
import java.util.function.Consumer;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.Exceptions;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;
import reactor.util.context.Context;

/**
 * A caller of {@code singleFlight} that found no cached value, and waits for a {@link SingleFlightExecution} to compute
 * one. The result, a timeout and a cancellation can race. Only the one that removes this caller from the execution may
 * end the wait.
 */
final class FlightCaller<T> {

    private final SingleFlightRegistry flightRegistry;
    private final ValueLookupAndComputation<T> loader;
    private final boolean nested;
    private final MonoSink<Mono<T>> sink;
    private final Disposable.Composite waitResources = Disposables.composite();

    /**
     * Creates a caller of {@code singleFlight} that is not waiting yet.
     *
     * @param nested whether the call comes from code that is running under a lock
     * @param sink receives a {@code Mono} of this caller's result when the wait ends. After a timeout, that
     *     {@code Mono} looks the value up one last time.
     */
    FlightCaller(SingleFlightRegistry flightRegistry, ValueLookupAndComputation<T> loader, boolean nested,
            MonoSink<Mono<T>> sink) {
        this.flightRegistry = flightRegistry;
        this.loader = loader;
        this.nested = nested;
        this.sink = sink;
    }

    ValueLookupAndComputation<T> loader() {
        return loader;
    }

    boolean isCalledFromLockedWork() {
        return nested;
    }

    Context context() {
        return Context.of(sink.contextView());
    }

    void setCancelHandler(Disposable handler) {
        sink.onCancel(handler);
    }

    /**
     * Counts this caller against {@code maxPending}, the limit on unfinished calls in this process. Dispose of the
     * result to stop counting the caller.
     *
     * @throws io.redislock.LockUnavailableException if the process is overloaded or Redis is unreachable
     */
    Disposable admitAsPending(LockKey key, int callersAhead) {
        AdmissionControl admission = flightRegistry.admission;
        AdmissionControl.CallOrigin origin =
                AdmissionControl.CallOrigin.ofAcquisition(nested || CallContext.of(context()).hasAdmissionPriority());
        try {
            AdmissionControl.PendingCallCategory slot = admission.admit(key, loader.options(), origin, callersAhead,
                    AdmissionControl.PendingCallCategory.FLIGHT_JOINER);
            return () -> admission.releaseSlot(slot);
        } catch (StoreFailure refusal) {
            throw Exceptions.propagate(Unavailable.unavailable(key, refusal));
        }
    }

    /**
     * Starts the timer that limits how long this caller waits for the result of {@code singleFlight}.
     *
     * @param admissionSlot counts this caller against {@code maxPending}, the limit on waiting calls. It is disposed of
     *     when the wait ends.
     * @param onTimeout called on the timer's thread when the time is up, with the time that the caller has waited
     */
    void startWaitTimer(Disposable admissionSlot, Consumer<Duration> onTimeout) {
        Duration wait = WaitBudget.totalWait(loader.options());
        // This caller counts toward the limit on unfinished calls until admissionSlot is disposed of. Add the slot to
        // waitResources, whose contents are disposed of when the wait ends. If the wait is already over, add() disposes
        // of the slot immediately, so the slot cannot leak.
        waitResources.add(admissionSlot);
        waitResources.add(flightRegistry.time.schedule(() -> onTimeout.accept(wait), wait));
    }

    void disposeWaitResources() {
        waitResources.dispose();
    }

    /**
     * Ends this caller's wait, and delivers the outcome on another thread.
     *
     * <p>Many callers of {@code singleFlight} can receive the same result. Each delivery is always a separate task,
     * because otherwise one slow subscriber would hold up all the callers after it.
     */
    void finishWith(Mono<T> outcome) {
        waitResources.dispose();
        // The shared result may arrive on an event loop. If it were delivered there, the subscribers of all waiting
        // callers would run back to back and could stall the loop. The library's usual time limit for subscribers on an
        // event loop would not help, because it is not checked again for each of these callers.
        flightRegistry.signals.deliverOnOtherThread(() -> sink.success(outcome));
    }
}
