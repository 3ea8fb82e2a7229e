package io.redislock.reactor.internal.flight;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.CallerLookup;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.Exceptions;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;
import reactor.util.context.Context;

/**
 * A caller that waits for a flight. The result, a timeout and a cancellation can race. Only the one that removes this
 * caller from the {@link SingleFlightExecution} may end the wait.
 */
final class FlightCaller<T> {

    private final SingleFlightRegistry flightRegistry;
    private final ValueLookupAndComputation<T> loader;
    /** The work of Reactor's {@code usingWhen} is recognized only once closing has begun. */
    private final BooleanSupplier nested;
    private final MonoSink<Mono<T>> sink;
    private final Disposable.Composite waitResources = Disposables.composite();

    FlightCaller(SingleFlightRegistry flightRegistry, ValueLookupAndComputation<T> loader, BooleanSupplier nested,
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
        return nested.getAsBoolean();
    }

    Context context() {
        return Context.of(sink.contextView());
    }

    void setCancelHandler(Disposable handler) {
        sink.onCancel(handler);
    }

    /**
     * Counts this caller against {@code maxPending} until the result is disposed of.
     *
     * @throws io.redislock.LockUnavailableException if the process is overloaded or Redis is unreachable
     */
    Disposable admitAsPending(LockKey key, int callersAhead) {
        AdmissionControl admission = flightRegistry.admission;
        AdmissionControl.CallOrigin origin = AdmissionControl.CallOrigin.ofAcquisition(
                isCalledFromLockedWork() || CallContext.of(context()).hasAdmissionPriority());
        try {
            AdmissionControl.PendingCallCategory slot = admission.admit(key, loader.options(), origin, callersAhead,
                    AdmissionControl.PendingCallCategory.FLIGHT_JOINER);
            return () -> admission.releaseSlot(slot);
        } catch (StoreFailure refusal) {
            throw Exceptions.propagate(Unavailable.unavailable(key, refusal));
        }
    }

    /** @param onTimeout called on the timer's thread, with the time that the caller has waited */
    void startWaitTimer(Disposable admissionSlot, Consumer<Duration> onTimeout) {
        Duration wait = WaitBudget.totalWait(loader.options());
        // If the wait is already over, add() disposes of the slot at once, so it cannot leak.
        waitResources.add(admissionSlot);
        waitResources.add(flightRegistry.time.schedule(() -> onTimeout.accept(wait), wait));
    }

    void disposeWaitResources() {
        waitResources.dispose();
    }

    /**
     * Delivers the outcome in a task of its own on another thread, so that one slow subscriber does not hold up the
     * other callers. On an event loop, all their subscribers would run back to back and could stall it, because the
     * loop's time budget is not checked again for each caller.
     */
    void finishWith(Mono<T> outcome) {
        waitResources.dispose();
        flightRegistry.signals.deliverOnOtherThread(() -> CallerLookup.find(sink), () -> sink.success(outcome));
    }
}
