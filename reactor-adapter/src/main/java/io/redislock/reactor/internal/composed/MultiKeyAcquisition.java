package io.redislock.reactor.internal.composed;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EngineClockAndStatus;
import io.redislock.reactor.internal.work.ThreadLocalRestoringSubscriber;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Acquires the locks of several keys, either all or none, for one call such as {@code withLocks}. The acquisition of a
 * single key is called a part.
 *
 * <p>To prevent deadlocks, every call sorts its keys in their natural order. A call never waits for a key while it
 * holds a key that sorts later. Do not change this order: other processes and other versions of the library rely on it.
 *
 * <p>The call first acquires only the first key. Competing calls for the same keys therefore wait at that key, and
 * leave the other keys free. The call then requests all other keys in parallel. If one of them is busy, the call
 * releases the later keys, and requests them again once it holds the busy key. Here b is busy:
 *
 * <pre>
 *   a   requested -- held ------------------------------------------------------
 *   b                requested -- waits ------------ held ----------------------
 *   c                requested -- held, released     requested -- held: all held
 * </pre>
 *
 * <p>In two cases, the call requests the keys one at a time instead of in parallel:
 * <ul>
 * <li>The call has little waiting time left. With parallel requests, two competing calls can each get some of the keys.
 *     Resolving that conflict takes a few round trips, and the call could time out meanwhile.
 * <li>The process is under high load. The load counts as high when about two thousand keys have unfinished lock calls,
 *     or when the number of unfinished calls reaches half of the limit {@code maxPending}.
 * </ul>
 *
 * <p>Three things can go wrong before all keys are held:
 * <ul>
 * <li>The request for a key fails. The call first awaits the results for the earlier keys. If an earlier key is busy,
 *     the call ignores the error, because it will request all later keys again anyway. If it gets all earlier keys, the
 *     call releases them and fails with the error.
 * <li>A key is lost, for example by expiring. The call releases that key and the later ones, and acquires them again.
 *     If it has no waiting time left, the call fails instead.
 * <li>A key is revoked (taken from its holder on purpose). The call fails.
 * </ul>
 *
 * <p>This object's monitor guards the list of parts. No application code runs under it.
 */
public final class MultiKeyAcquisition implements MonoDiscardOnCancel.Source<RedisLock> {

    /**
     * The maximum number of distinct keys in one call. The number is limited because each busy key costs a round trip,
     * during which the earlier keys stay locked.
     */
    public static final int MAX_KEYS = 100;

    private final ReactiveRedisLocks locks;
    private final List<String> keys;
    private final WaitBudget budget;
    /**
     * The acquisitions of the keys that are currently held or requested, in the order of the keys. The outcome of an
     * acquisition that has been removed from this list is ignored. Guarded by this object's monitor.
     */
    private final List<KeyAcquisition> parts = new ArrayList<>();
    private final Sinks.One<RedisLock> outcome = Sinks.one();
    private volatile Context context = Context.empty();
    /**
     * Supplies how many keys may be requested in parallel under the current load. Zero or less means one at a time.
     */
    private volatile LongSupplier spareCallCapacity = () -> 0;
    private boolean settled;

    private MultiKeyAcquisition(ReactiveRedisLocks locks, List<String> keys, LockOptions options) {
        this.locks = locks;
        this.keys = keys;
        this.budget = new WaitBudget(options);
    }

    /**
     * Acquires all keys, and emits one lock that represents them all. Otherwise behaves like
     * {@link ReactiveRedisLocks#acquireOrFail}.
     */
    public static Mono<RedisLock> acquireOrFail(ReactiveRedisLocks locks, Collection<String> keys,
            LockOptions options) {
        SortedSet<String> distinct = new TreeSet<>();
        for (String key : Objects.requireNonNull(keys, "keys")) {
            distinct.add(Objects.requireNonNull(key, "keys must not contain null"));
        }
        if (distinct.isEmpty() || distinct.size() > MAX_KEYS) {
            throw new IllegalArgumentException(
                    "keys must have from 1 to " + MAX_KEYS + " distinct elements: " + distinct.size());
        }
        List<String> sorted = List.copyOf(distinct);
        // This only validates the arguments: the call throws if they are invalid, and is never subscribed to.
        sorted.forEach(key -> locks.acquireOrFail(key, options));
        return ThreadLocalRestoringSubscriber.publishInCallerContext(null,
                new MonoDiscardOnCancel<>(() -> new MultiKeyAcquisition(locks, sorted, options), null));
    }

    /** Splits a lock that {@link #acquireOrFail} has emitted into the lock of each key, in the order of the keys. */
    public static Map<String, RedisLock> locksByKey(RedisLock compositeLock) {
        return ((CompositeLock) compositeLock).partsByKey();
    }

    @Override
    public Mono<RedisLock> run() {
        return new SubscribedFirst<>(caller -> new SubscribedFirst.Step<>(outcome.asMono(), () -> {
            context = Context.of(caller);
            updateUnlessSettled(this::continueAcquisition);
        }));
    }

    @Override
    public void cancelled() {
        updateUnlessSettled(steps -> releaseAllAndEnd(Mono.empty(), steps));
    }

    @Override
    public void abandon(RedisLock lock, ContextView caller) {
        lock.release().contextWrite(caller).subscribe();
    }

    /**
     * Applies a state change under the monitor, unless the outcome of the whole acquisition is already decided. The
     * actions that the change adds to the {@link Steps} then run outside the monitor.
     */
    private void updateUnlessSettled(Consumer<Steps> update) {
        Steps steps = new Steps();
        synchronized (this) {
            if (!settled) {
                update.accept(steps);
            }
        }
        steps.run();
    }

    private void continueAcquisition(Steps steps) {
        for (KeyAcquisition part : parts) {
            if (part.lock == null) {
                if (part.terminalSignal != null) {
                    releaseAllAndEnd(part.terminalSignal, steps);
                }
                return;
            }
        }
        if (parts.size() < keys.size()) {
            acquireNextKeys(steps);
        } else {
            List<KeyAcquisition> all = List.copyOf(parts);
            steps.then(() -> completeIfAllHeld(all));
        }
    }

    private void acquireNextKeys(Steps steps) {
        boolean inParallel = budget.beginStepAndCheckTimeForParallel() && !parts.isEmpty();
        long end = Math.min(keys.size(), parts.size() + (inParallel ? Math.max(1, spareCallCapacity.getAsLong()) : 1));
        while (parts.size() < end) {
            KeyAcquisition part = new KeyAcquisition(parts.size());
            parts.add(part);
            steps.then(part::startAcquiring);
        }
    }

    /**
     * Emits the combined lock if all keys are still held, and otherwise handles the first lost key. Each lock is
     * checked directly, because its loss signal arrives a moment after the loss itself.
     */
    private void completeIfAllHeld(List<KeyAcquisition> all) {
        List<RedisLock> held = acquiredLocksOf(all);
        for (int index = 0; index < held.size(); index++) {
            if (!held.get(index).isAcquired()) {
                all.get(index).reacquireLostKeyOrFail(held.get(index).loss().orElse(null));
                return;
            }
        }
        updateUnlessSettled(steps -> {
            if (parts.equals(all)) {
                settled = true;
                steps.then(() -> outcome.tryEmitValue(new CompositeLock(keys, held)));
            }
        });
    }

    private static List<RedisLock> acquiredLocksOf(List<KeyAcquisition> parts) {
        return parts.stream().map(part -> part.lock).filter(Objects::nonNull).toList();
    }

    /** Releases all keys, and then ends the acquisition as {@code terminalSignal} does: empty or with an error. */
    private void releaseAllAndEnd(Mono<?> terminalSignal, Steps steps) {
        settled = true;
        Mono<Void> release = removePartsAndPrepareRelease(0, steps);
        // hide() keeps then() from evaluating a Mono.error inline. Inline, an error that Reactor treats as fatal, such
        // as a LinkageError, would be thrown and never reach the subscriber.
        Mono<?> hidden = terminalSignal.hide();
        steps.then(() -> release.then(hidden).subscribe(null, outcome::tryEmitError, outcome::tryEmitEmpty));
    }

    private void releasePartsFrom(int index, Steps steps) {
        if (index < parts.size()) {
            steps.then(removePartsAndPrepareRelease(index, steps)::subscribe);
        }
    }

    /**
     * Removes the key acquisitions from the given index onward and cancels those that are still waiting. Returns a
     * {@code Mono} that releases the locks which the removed acquisitions already hold.
     */
    private Mono<Void> removePartsAndPrepareRelease(int index, Steps steps) {
        List<KeyAcquisition> later = parts.subList(index, parts.size());
        later.stream().filter(part -> part.lock == null).forEach(part -> steps.then(part.acquireSubscription::dispose));
        List<RedisLock> dropped = acquiredLocksOf(later);
        later.clear();
        return Mono.defer(() -> CompositeLock.runOnAllParts(dropped, RedisLock::release))
                .onErrorComplete().then().contextWrite(context);
    }

    /**
     * The acquisition of one of the keys. This subscriber accepts a lock even after it has cancelled its subscription,
     * so that it can release that lock.
     */
    private final class KeyAcquisition implements CoreSubscriber<RedisLock>, CallContext.MultiKeyCallbacks {

        private final int index;
        private final Context partContext;
        private final Disposable.Swap acquireSubscription = Disposables.swap();
        private volatile boolean servedByEngine;
        private volatile @Nullable RedisLock lock;
        /**
         * The error or empty completion with which this key's acquisition ended without a lock, or null if it has not
         * ended that way. Guarded by the monitor of the {@code MultiKeyAcquisition}.
         */
        private @Nullable Mono<?> terminalSignal;

        private KeyAcquisition(int index) {
            this.index = index;
            this.partContext = CallContext.withMultiKeyCallbacks(index == 0 ? context
                    : CallContext.withAdmissionPriority(context), this);
        }

        private void startAcquiring() {
            if (!acquireSubscription.isDisposed()) {
                Mono.defer(() -> locks.acquireOrFail(keys.get(index), budget.optionsWithRemainingWait()))
                        .subscribe(this);
                if (!servedByEngine) {
                    // This multi-key call requests each key through ReactiveRedisLocks, which the application may have
                    // wrapped. The wrapper has not passed this request on yet, and may be making it wait for another
                    // caller. Waiting for one key while holding keys that sort after it can cause a deadlock. So treat
                    // this key as busy, which releases those later keys.
                    onWaitStarted();
                }
            }
        }

        @Override
        public void attachEngine(EngineClockAndStatus engine) {
            servedByEngine = true;
            budget.startClock(engine.time());
            // Allow the keys to be requested in parallel. That is free of deadlocks only if every busy key is reported,
            // so that other keys can be given up. A test double might not report busy keys. The library's own
            // ReactiveRedisLocks always does, and is the only implementation that calls attachEngine.
            spareCallCapacity = engine.spareCallCapacity();
        }

        /**
         * Called when this key is busy. Releases the keys that sort after it, because holding them while waiting could
         * deadlock with another caller. They are requested again when this key has been acquired.
         */
        @Override
        public void onWaitStarted() {
            updateIfStillCurrent(steps -> {
                // Ignore a late "busy" report for a key that has already been acquired. Released keys are requested
                // again when this key is acquired, so keys that were released now would never be requested again.
                if (lock == null) {
                    releasePartsFrom(index + 1, steps);
                }
            });
        }

        @Override
        public void releaseAllAndAbort(Mono<?> signal) {
            updateUnlessSettled(steps -> releaseAllAndEnd(signal, steps));
        }

        private void reacquireLostKeyOrFail(@Nullable LockLoss reason) {
            updateIfStillCurrent(steps -> {
                if (reason == LockLoss.MAX_HOLD_REACHED) {
                    // MAX_HOLD_REACHED has two causes: maxHold has run out, or the lock was revoked. maxHold only
                    // starts counting once all keys are held, which is not yet the case. So the lock was revoked.
                    releaseAllAndEnd(Mono.error(() -> new LockLostException(keys.get(index), reason, true)), steps);
                } else if (budget.remainingWait().isZero()) {
                    releaseAllAndEnd(Mono.error(() -> Unavailable.unavailable(LockKey.of("", keys.get(index)),
                            "it was lost before all keys were acquired, and the wait is over", false)), steps);
                } else {
                    releasePartsFrom(index, steps);
                    continueAcquisition(steps);
                }
            });
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            if (acquireSubscription.replace(subscription::cancel)) {
                subscription.request(Long.MAX_VALUE);
            }
        }

        @Override
        public void onNext(RedisLock acquired) {
            updateIfStillCurrent(steps -> {
                lock = acquired;
                steps.then(() -> acquired.lost()
                        .subscribe(this::reacquireLostKeyOrFail, failure -> releaseAllAndAbort(Mono.error(failure))));
                continueAcquisition(steps);
            });
            if (lock == null) {
                abandon(acquired, context);
            }
        }

        @Override
        public void onError(Throwable failure) {
            onEndedWithoutLock(Mono.error(failure));
        }

        @Override
        public void onComplete() {
            if (lock == null) {
                onEndedWithoutLock(Mono.empty());
            }
        }

        private void onEndedWithoutLock(Mono<?> signal) {
            updateIfStillCurrent(steps -> {
                terminalSignal = signal;
                continueAcquisition(steps);
            });
        }

        private void updateIfStillCurrent(Consumer<Steps> update) {
            updateUnlessSettled(steps -> {
                if (index < parts.size() && parts.get(index) == this) {
                    update.accept(steps);
                }
            });
        }

        @Override
        public Context currentContext() {
            return partContext;
        }
    }
}
