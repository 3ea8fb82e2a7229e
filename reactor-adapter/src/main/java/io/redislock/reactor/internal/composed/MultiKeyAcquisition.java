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
import java.util.concurrent.Executor;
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
 * Acquires several keys, either all or none, for one call such as {@code withLocks}. The acquisition of a single key is
 * called a part.
 *
 * <p>To prevent deadlocks, every call sorts its keys in their natural order, and never waits for a key while it holds
 * one that sorts later. Do not change this order: other processes and other versions of the library rely on it.
 *
 * <p>The call begins with the first key alone, so that competing calls for the same keys wait there and leave the other
 * keys free. It then requests the other keys in parallel. If one of them is busy, the call releases the later keys, and
 * requests them again once it holds the busy key. Here b is busy:
 *
 * <pre>
 *   a   requested -- held ------------------------------------------------------
 *   b                requested -- waits ------------ held ----------------------
 *   c                requested -- held, released     requested -- held: all held
 * </pre>
 *
 * <p>The call requests the keys one at a time if it has too little time left for a conflict ({@link WaitBudget}), or if
 * the process is under high load ({@code AdmissionControl.spareParallelCapacity}).
 *
 * <p>Three things can go wrong before all keys are held:
 * <ul>
 * <li>A part fails. The call first awaits the earlier parts. If one of them is busy, the error is ignored, because the
 *     later keys will be requested again anyway. If it gets all earlier keys, it releases them and fails.
 * <li>A key is lost. The call releases that key and the later ones, and acquires them again. If it has no waiting time
 *     left, it fails instead.
 * <li>A key is revoked. The call fails.
 * </ul>
 *
 * <p>This object's monitor guards the list of parts. No application code runs under it.
 */
public final class MultiKeyAcquisition implements MonoDiscardOnCancel.Source<RedisLock> {

    /** The number is limited because each busy key costs a round trip, during which the earlier keys stay locked. */
    public static final int MAX_KEYS = 100;

    private final ReactiveRedisLocks locks;
    private final List<String> keys;
    private final WaitBudget budget;
    private final Executor requests;
    /** The parts that are held or requested, in the order of the keys. The outcome of a removed part is ignored. */
    private final List<KeyAcquisition> parts = new ArrayList<>();
    private final Sinks.One<RedisLock> outcome = Sinks.one();
    private volatile Context context = Context.empty();
    /** Supplies how many keys may be requested in parallel. Zero or less means one at a time. */
    private volatile LongSupplier spareCallCapacity = () -> 0;
    private boolean settled;

    private MultiKeyAcquisition(ReactiveRedisLocks locks, List<String> keys, LockOptions options, Executor requests) {
        this.locks = locks;
        this.keys = keys;
        this.budget = new WaitBudget(options);
        this.requests = requests;
    }

    public static Mono<RedisLock> acquireOrFail(ReactiveRedisLocks locks, Collection<String> keys,
            LockOptions options) {
        return acquireOrFail(locks, keys, options, Runnable::run);
    }

    /** @param requests passes each key to {@code locks}, in order; it may drop its tasks once the call has ended */
    public static Mono<RedisLock> acquireOrFail(ReactiveRedisLocks locks, Collection<String> keys,
            LockOptions options, Executor requests) {
        SortedSet<String> distinct = new TreeSet<>();
        for (String key : Objects.requireNonNull(keys, "keys")) {
            distinct.add(Objects.requireNonNull(key, "keys must not contain null"));
        }
        if (distinct.isEmpty() || distinct.size() > MAX_KEYS) {
            throw new IllegalArgumentException(
                    "keys must have from 1 to " + MAX_KEYS + " distinct elements: " + distinct.size());
        }
        List<String> sorted = List.copyOf(distinct);
        // This only validates the arguments. The Monos are never subscribed to.
        sorted.forEach(key -> locks.acquireOrFail(key, options));
        return ThreadLocalRestoringSubscriber.publishInCallerContext(null,
                new MonoDiscardOnCancel<>(() -> new MultiKeyAcquisition(locks, sorted, options, requests), null));
    }

    /** Accepts only a lock that {@link #acquireOrFail} has emitted. The map is in the order of the keys. */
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
            steps.then(() -> requests.execute(part::startAcquiring));
        }
    }

    /** Checks each lock directly, because its loss signal arrives a moment after the loss itself. */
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

    private void releaseAllAndEnd(Mono<?> terminalSignal, Steps steps) {
        settled = true;
        Mono<Void> release = removePartsAndPrepareRelease(0, steps);
        // Without hide(), then() would evaluate a Mono.error inline, and a fatal error such as a LinkageError would be
        // thrown instead of reaching the subscriber.
        Mono<?> hidden = terminalSignal.hide();
        steps.then(() -> release.then(hidden).subscribe(null, outcome::tryEmitError, outcome::tryEmitEmpty));
    }

    private void releasePartsFrom(int index, Steps steps) {
        if (index < parts.size()) {
            steps.then(removePartsAndPrepareRelease(index, steps)::subscribe);
        }
    }

    /** Cancels the removed parts that are still waiting, and returns a {@code Mono} that releases the others. */
    private Mono<Void> removePartsAndPrepareRelease(int index, Steps steps) {
        List<KeyAcquisition> later = parts.subList(index, parts.size());
        later.stream().filter(part -> part.lock == null).forEach(part -> steps.then(part.acquireSubscription::dispose));
        List<RedisLock> dropped = acquiredLocksOf(later);
        later.clear();
        return Mono.defer(() -> CompositeLock.runOnAllParts(dropped, RedisLock::release))
                .onErrorComplete().then().contextWrite(context);
    }

    /** A part. It accepts a lock even after it has cancelled its subscription, so that it can release that lock. */
    private final class KeyAcquisition implements CoreSubscriber<RedisLock>, CallContext.MultiKeyCallbacks {

        private final int index;
        private final Context partContext;
        private final Disposable.Swap acquireSubscription = Disposables.swap();
        private volatile boolean servedByEngine;
        private volatile @Nullable RedisLock lock;
        /** The error or empty completion of a part that ended without a lock. Guarded by the outer monitor. */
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
                    // A decorator has not passed the request on yet, and may be making it wait for another caller.
                    // Treat the key as busy, because holding the later keys meanwhile could deadlock.
                    onWaitStarted();
                }
            }
        }

        @Override
        public void attachEngine(EngineClockAndStatus engine) {
            servedByEngine = true;
            budget.startClock(engine.time());
            // Parallel requests are free of deadlocks only if every busy key is reported. The engine does that, but a
            // test double might not, so they are allowed only from here on.
            spareCallCapacity = engine.spareCallCapacity();
        }

        @Override
        public void onWaitStarted() {
            updateIfStillCurrent(steps -> {
                // Ignore a late report for a key that is already held. The later keys are requested again when this key
                // is acquired, so keys that were released now would never be requested again.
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
                    // maxHold starts counting only once all keys are held, so here this reason means a revocation.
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
