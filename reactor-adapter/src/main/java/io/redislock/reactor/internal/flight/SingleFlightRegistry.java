package io.redislock.reactor.internal.flight;

import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.kept.AcquisitionInOwners;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.usingwhen.UsingWhenLocksToRelease;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EnclosingLocks;
import io.redislock.reactor.internal.work.SubscriberChain;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/** Keeps the flights of one {@code ReactiveRedisLocks} that new callers can still join. */
public final class SingleFlightRegistry {

    final TimeSource time;
    final ShutdownPhaseTracker shutdown;
    final CallbackThreadChooser signals;
    final AdmissionControl admission;

    private final Object issuer;
    private final Map<LockKey, SingleFlightExecution<?>> joinableFlights = new ConcurrentHashMap<>();

    public SingleFlightRegistry(Object issuer, TimeSource time, ShutdownPhaseTracker shutdown,
            CallbackThreadChooser signals, AdmissionControl admission) {
        this.issuer = issuer;
        this.time = time;
        this.shutdown = shutdown;
        this.signals = signals;
        this.admission = admission;
    }

    void remove(LockKey key, SingleFlightExecution<?> flight) {
        joinableFlights.remove(key, flight);
    }

    <T> Mono<T> lookUpOrJoinFlight(ValueLookupAndComputation<T> loader,
            ValueLookupAndComputation.LockRunner<T> lockRunner, LockKey key) {
        return signals.publishOnScheduler(key, SubscriberChain.defer(subscriber -> Mono.deferContextual(context -> {
            // Find the enclosing work before the lookup can switch threads: a blocking function's is in a thread-local.
            var enclosing = CallContext.of(context).enclosingRunningScope();
            boolean inWork = CallContext.of(context).isInsideRunningWork()
                    || AcquisitionInOwners.transactions().keepsLease(context, null);
            BooleanSupplier nested = () -> inWork || shutdown.usingWhens().tryAdmit(context, subscriber);
            return loader.lookUpOrElse(Mono.defer(() -> isKeyHeldByEnclosingWork(enclosing, key)
                    ? loader.selfDeadlockError()
                    : awaitFlight(loader, lockRunner, key, nested)
                            .onErrorResume(failure -> isRejectedByClosing(failure, nested.getAsBoolean()),
                            rejection -> nested.getAsBoolean() || enclosing == null ? Mono.error(rejection)
                                    : UsingWhenLocksToRelease.abortEnclosingAcquisitionsNow(context,
                                            shutdown.failAfterLeaderTerm(enclosing, rejection)))));
        })));
    }

    private boolean isKeyHeldByEnclosingWork(@Nullable EnclosingLocks work, LockKey key) {
        return work != null
                && work.findGrantsForKey(key).stream()
                        .anyMatch(grant -> grant.issuer() == issuer && grant.isAcquired());
    }

    private boolean isRejectedByClosing(Throwable failure, boolean nested) {
        return failure instanceof LockUnavailableException && shutdown.mustRejectAcquisition(nested);
    }

    private <T> Mono<T> awaitFlight(ValueLookupAndComputation<T> loader,
            ValueLookupAndComputation.LockRunner<T> lockRunner, LockKey key, BooleanSupplier nested) {
        if (shutdown.mustRejectAcquisition(nested.getAsBoolean())) {
            return Mono.error(Unavailable.closed(key));
        }
        return Mono.<Mono<T>>create(sink ->
                joinOrStartFlight(new FlightCaller<>(this, loader, nested, sink), lockRunner, key))
                .flatMap(Function.identity());
    }

    // Callers that use the same key load the same value, and therefore the same type.
    @SuppressWarnings("unchecked")
    private <T> void joinOrStartFlight(FlightCaller<T> caller, ValueLookupAndComputation.LockRunner<T> lockRunner,
            LockKey key) {
        SingleFlightExecution<T> newFlight = new SingleFlightExecution<>(this, key, caller, lockRunner);
        SingleFlightExecution<T> existingFlight;
        do {
            existingFlight = (SingleFlightExecution<T>) joinableFlights.putIfAbsent(key, newFlight);
        } while (existingFlight != null && !existingFlight.tryJoin(caller));
        if (existingFlight == null) {
            newFlight.start();
        }
    }
}
