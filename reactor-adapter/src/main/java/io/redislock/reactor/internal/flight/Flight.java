package io.redislock.reactor.internal.flight;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.work.BlockedThread;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.Evictable;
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
 * One {@code withLock} for all callers in this instance that have missed a key. The flight subscribes on its own, so
 * one caller's cancellation or failure does not affect the others.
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
    private final Loader<T> loader;
    private final Loader.Locking<T> locking;
    private final Set<Passenger<T>> callers = new LinkedHashSet<>();
    private final Disposable.Composite subscriptions = Disposables.composite();
    private boolean closed;
    private boolean computing;
    private long acquiredNanos;
    private volatile @Nullable RedisLock lock;

    Flight(Flights flights, LockKey key, Passenger<T> first, Loader.Locking<T> locking) {
        this.locking = locking;
        this.flights = flights;
        this.key = key;
        this.first = first;
        this.loader = first.loader();
        callers.add(first);
    }

    void start() {
        first.onCancel(() -> cancelled(first));
        boolean nested = first.isNested();
        acquire(loader.options(), CallContext.detached(first.context(), nested), failure -> {
            if (failure instanceof LockNotAcquiredException && lock == null) {
                goOnWithout(first::equals, caller -> loader.lastLook(failure));
            } else {
                refusedOrFailed(failure, nested);
            }
        });
    }

    /**
     * Returns false if it is too late.
     *
     * @throws LockUnavailableException if too many calls are pending
     */
    boolean join(Passenger<T> caller) {
        RedisLock held = lock;
        if (held != null && !held.isAcquired()) {
            close(); // the loss is announced on another thread, and must not fail a caller that comes after it
            return false;
        }
        Disposable pending = caller.admit(key, size());
        if (!add(caller)) {
            pending.dispose();
            return false;
        }
        caller.await(pending, waited -> dismiss(caller, caller.loader().lastLook(busy(waited))));
        caller.onCancel(() -> cancelled(caller));
        return true;
    }

    private void acquire(LockOptions options, Context context, Consumer<Throwable> onError) {
        // The context still names a blocking function, but only so that the flight does not queue behind its thread.
        BlockedThread function = BlockedThread.bind(null);
        try {
            if (!isClosed()) {
                subscriptions.add(locking.withLock(options, this::work).singleOptional()
                        .subscribe(value -> end(caller -> Mono.justOrEmpty(value)), onError, null, context));
            }
        } catch (Throwable fatal) { // Reactor throws these, and later callers would join a flight that never ends
            failed(fatal);
        } finally {
            BlockedThread.bind(function);
        }
    }

    /** The loss of the lock arrives as a cancel. */
    private Mono<T> work(RedisLock acquired) {
        acquiredNanos = flights.time.nanoTime();
        lock = acquired;
        return loader.work(acquired, this::beginComputing).doOnTerminate(this::close).doOnCancel(this::close);
    }

    /** A drain or the pending limit may refuse new work, and still admit the running work that has joined it. */
    private void refusedOrFailed(Throwable failure, boolean nested) {
        if (failure instanceof LockUnavailableException && lock == null && !nested) {
            goOnWithout(caller -> !caller.isNested(), errors(failure));
        } else {
            failed(failure);
        }
    }

    /** The acquisition has ended for some callers only, the first included. The timers of the rest bound the next. */
    private void goOnWithout(Predicate<Passenger<T>> concerned, Function<Passenger<T>, Mono<T>> outcome) {
        callers().stream().filter(concerned).forEach(caller -> dismiss(caller, outcome.apply(caller)));
        boolean nested = callers().stream().anyMatch(Passenger::isNested);
        // With priority, because its callers are admitted and may have filled the limit.
        acquire(WaitBudget.endless(loader.options()),
                CallContext.withPriority(CallContext.detached(first.context(), nested)),
                failure -> refusedOrFailed(failure, nested));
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
        flights.signals.signalPromptly(subscriptions::dispose);
        return true;
    }

    private void failed(Throwable failure) {
        RedisLock held = lock;
        // The load of a cache entry goes on without its lock, so nothing has failed there.
        if (!end(errors(failure)) && held != null && !Evictable.isMarked(first.context())) {
            GuardedWork.logUnawaited(held, failure);
        }
    }

    /** Hidden, because flatMap would throw a fatal error instead of signalling it. */
    private Function<Passenger<T>, Mono<T>> errors(Throwable failure) {
        Throwable model = SharedErrors.forAnother(failure); // now, because the first caller's work may mark its own
        return caller -> Mono.<T>error(() -> caller == first ? failure : SharedErrors.forAnother(model)).hide();
    }

    /** Returns whether anybody was left to get the outcome. */
    private boolean end(Function<Passenger<T>, Mono<T>> outcome) {
        List<Passenger<T>> all;
        synchronized (this) {
            close();
            all = callers();
            callers.clear();
        }
        all.forEach(caller -> caller.end(outcome.apply(caller)));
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
