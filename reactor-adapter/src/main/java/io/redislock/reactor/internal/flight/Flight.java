package io.redislock.reactor.internal.flight;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.work.BlockedThread;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.GuardedWork;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * One {@code withLock} for all callers in this instance that have missed a key. It is nobody's subscription, so nothing
 * that happens to a caller reaches it.
 *
 * <pre>
 *   waits ---- looks up ---- computes ---- result known ---- released: all callers get the result
 *   |--- the last caller's ---|
 *        leaving ends it
 *   |--------------- can be joined --------|
 * </pre>
 *
 * <p>The first caller's wait is that of the acquisition, so it gets its attempt even without time to wait, and has no
 * limit once the lock is held. Each of the others has a timer. The monitor decides who is on board; no foreign code
 * runs under it.
 */
final class Flight<T> {

    private final Flights flights;
    private final LockKey key;
    private final Passenger<T> first;
    private final SingleFlight<T> call;
    private final Set<Passenger<T>> callers = new LinkedHashSet<>();
    private final Disposable.Swap subscription = Disposables.swap();
    private boolean closed;
    private boolean computing;
    private long acquiredNanos;
    private volatile @Nullable RedisLock lock;

    Flight(Flights flights, LockKey key, Passenger<T> first) {
        this.flights = flights;
        this.key = key;
        this.first = first;
        this.call = first.call();
        callers.add(first);
    }

    void start() {
        first.onCancel(() -> cancelled(first));
        Mono<T> flight = locked(call.options(), first.isNested())
                .onErrorResume(this::isBusy, busy -> goOnWithout(first::equals, call.lastLook(busy)))
                .onErrorResume(this::isDrained,
                        refusal -> goOnWithout(caller -> !caller.isNested(), Mono.error(refusal)));
        // The context still names a blocking function, but only so that the flight does not queue behind its thread.
        BlockedThread function = BlockedThread.bind(null);
        try {
            if (!isClosed()) {
                subscription.replace(flight.singleOptional()
                        .subscribe(value -> end(Mono.justOrEmpty(value)), this::failed, null, first.context()));
            }
        } finally {
            BlockedThread.bind(function);
        }
    }

    /**
     * Returns false if it is too late.
     *
     * @throws LockUnavailableException if too many calls are pending
     */
    boolean join(Passenger<T> caller) {
        Disposable pending = caller.admit(key, size());
        if (!add(caller)) {
            pending.dispose();
            return false;
        }
        caller.await(pending, waited -> dismiss(caller, caller.call().lastLook(busy(waited))));
        caller.onCancel(() -> cancelled(caller));
        return true;
    }

    private Mono<T> locked(LockOptions options, boolean nested) {
        return call.locked(options, this::work).contextWrite(context -> CallContext.detached(context, nested));
    }

    private Mono<T> work(RedisLock acquired) {
        acquiredNanos = flights.time.nanoTime();
        lock = acquired;
        return call.work(acquired, this::beginComputing).doOnTerminate(this::close);
    }

    private boolean isBusy(Throwable failure) {
        return failure instanceof LockNotAcquiredException && lock == null;
    }

    private boolean isDrained(Throwable failure) {
        return failure instanceof LockUnavailableException && lock == null
                && flights.closing.refusesLock(false) && !flights.closing.isClosed();
    }

    /** The acquisition has ended for some callers only. The timers of the rest bound the next one. */
    private Mono<T> goOnWithout(Predicate<Passenger<T>> concerned, Mono<T> outcome) {
        callers().stream().filter(concerned).forEach(caller -> dismiss(caller, outcome));
        List<Passenger<T>> rest = callers();
        return isClosed() ? Mono.empty()
                : locked(WaitBudget.endless(call.options()), rest.stream().anyMatch(Passenger::isNested))
                        // Its callers are admitted, and may have filled the limit.
                        .contextWrite(CallContext::withPriority);
    }

    private LockNotAcquiredException busy(Duration waited) {
        RedisLock held = lock;
        return held == null ? new LockNotAcquiredException(key.name(), 1, waited, null)
                : new LockNotAcquiredException(key.name(), 1, waited, held.remaining(),
                        Duration.ofNanos(flights.time.nanoTime() - acquiredNanos));
    }

    private void cancelled(Passenger<T> caller) {
        if (leave(caller)) {
            caller.cancelled();
        }
    }

    private void dismiss(Passenger<T> caller, Mono<T> outcome) {
        if (leave(caller)) {
            caller.end(outcome);
        }
    }

    private boolean leave(Passenger<T> caller) {
        synchronized (this) {
            if (!callers.remove(caller)) {
                return false;
            }
            if (!callers.isEmpty() || computing) {
                return true;
            }
            close();
        }
        // Not on the timer, because it runs the cancel handlers of the lookup and of decorators.
        flights.signals.signalPromptly(subscription::dispose);
        return true;
    }

    private void failed(Throwable failure) {
        RedisLock held = lock;
        // Hidden, because flatMap would throw a fatal error instead of signalling it.
        if (!end(Mono.<T>error(failure).hide()) && held != null) {
            GuardedWork.logUnawaited(held, failure);
        }
    }

    /** Returns whether anybody was left to get the outcome. */
    private boolean end(Mono<T> outcome) {
        List<Passenger<T>> all;
        synchronized (this) {
            close();
            all = callers();
            callers.clear();
        }
        all.forEach(caller -> caller.end(outcome));
        return !all.isEmpty();
    }

    private synchronized boolean add(Passenger<T> caller) {
        return !closed && callers.add(caller);
    }

    private synchronized boolean beginComputing() {
        computing = !closed;
        return computing;
    }

    private synchronized void close() {
        closed = true;
        flights.remove(key, this); // under the monitor, or a caller that is turned away would find it again
    }

    private synchronized boolean isClosed() {
        return closed;
    }

    private synchronized int size() {
        return callers.size();
    }

    private synchronized List<Passenger<T>> callers() {
        return List.copyOf(callers);
    }
}
