package io.redislock.reactor.internal.flight;

import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.composed.Ownership;
import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.holding.Signals;
import io.redislock.reactor.internal.overload.Admission;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/** The flights of one engine that can still be joined, by their key on the server. */
public final class Flights {

    final Time time;
    final Closing closing;
    final Signals signals;
    final Admission admission;

    private final Object issuer;
    private final Map<LockKey, Flight<?>> open = new ConcurrentHashMap<>();

    /** @param issuer identifies the engine's own grants */
    public Flights(Object issuer, Time time, Closing closing, Signals signals, Admission admission) {
        this.issuer = issuer;
        this.time = time;
        this.closing = closing;
        this.signals = signals;
        this.admission = admission;
    }

    /** Removes the flight, so that the next miss for its key starts a new one. */
    void remove(LockKey key, Flight<?> flight) {
        open.remove(key, flight);
    }

    <T> Mono<T> serve(Loader<T> loader, Loader.Locking<T> locking, LockKey key) {
        return signals.scheduled(key, Mono.deferContextual(context -> {
            // Asked now: a blocking function is recognized by its thread, which the lookup may leave.
            WorkScope enclosing = CallContext.of(context).enclosing();
            boolean nested = CallContext.of(context).isNested();
            return loader.orElse(Mono.defer(() -> holds(enclosing, key) ? loader.ownKey()
                    : missed(loader, locking, key, nested).onErrorResume(failure -> isRefusal(failure, nested),
                            refusal -> nested || enclosing == null ? Mono.error(refusal)
                                    : Ownership.refused(context, closing.refusal(enclosing, refusal)))));
        }));
    }

    private boolean holds(@Nullable WorkScope work, LockKey key) {
        return work != null
                && work.grantsOf(key).stream().anyMatch(grant -> grant.issuer() == issuer && grant.isAcquired());
    }

    private boolean isRefusal(Throwable failure, boolean nested) {
        return failure instanceof LockUnavailableException && closing.refusesLock(nested);
    }

    private <T> Mono<T> missed(Loader<T> loader, Loader.Locking<T> locking, LockKey key, boolean nested) {
        if (closing.refusesLock(nested)) {
            return Mono.error(Unavailable.closed(key));
        }
        return Mono.<Mono<T>>create(sink -> board(new Passenger<>(this, loader, nested, sink), locking, key))
                .flatMap(Function.identity());
    }

    @SuppressWarnings("unchecked") // the key identifies the value, and so its type
    private <T> void board(Passenger<T> caller, Loader.Locking<T> locking, LockKey key) {
        Flight<T> own = new Flight<>(this, key, caller, locking);
        Flight<T> running;
        do {
            running = (Flight<T>) open.putIfAbsent(key, own);
        } while (running != null && !running.join(caller));
        if (running == null) {
            own.start();
        }
    }
}
