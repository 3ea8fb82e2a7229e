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
import io.redislock.reactor.internal.work.CallerSignals;
import io.redislock.reactor.internal.work.Engine;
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
 * One acquisition of several keys, all or none. It never waits for a key while it holds one that is later in their
 * natural order, so no two callers wait for each other. That order is shared with other processes and versions, and
 * must not change.
 *
 * <pre>
 *   a   asked -- held ------------------------------------------------
 *   b            asked -- waits ------------ held --------------------
 *   c            asked -- held, given back        asked -- held: all
 * </pre>
 *
 * <p>The first key goes alone, because calls for the same keys meet there. Two calls that ask for the rest at once may
 * each get some, and one must then wait until the other has given its share back. So a call without the time for that
 * asks for one key after the other: of two such calls, the one that gets their first common key wins.
 *
 * <p>Outcomes count in the order of the keys. A key that is lost meanwhile is given back with the later ones, and
 * awaited again, unless it was revoked.
 *
 * <p>The monitor decides who owns a part. No foreign code runs under it.
 */
public final class SeveralKeys implements MonoDiscardOnCancel.Source<RedisLock> {

    /** Where many are busy, each costs a round trip, during which the earlier ones are held. */
    public static final int MOST_KEYS = 100;

    private final ReactiveRedisLocks locks;
    private final List<String> keys;
    private final WaitBudget budget;
    /** The keys that are held or asked for, in order. Only their outcomes count. */
    private final List<Part> parts = new ArrayList<>();
    private final Sinks.One<RedisLock> outcome = Sinks.one();
    private volatile Context context = Context.empty();
    /** None until an {@link Engine} serves a part: other locks would not report that a key is waited for. */
    private volatile LongSupplier spareCalls = () -> 0;
    private boolean settled;

    private SeveralKeys(ReactiveRedisLocks locks, List<String> keys, LockOptions options) {
        this.locks = locks;
        this.keys = keys;
        this.budget = new WaitBudget(options);
    }

    /** As {@link ReactiveRedisLocks#acquireOrFail}, and emits one lock that stands for all keys. */
    public static Mono<RedisLock> acquireOrFail(ReactiveRedisLocks locks, Collection<String> keys,
            LockOptions options) {
        SortedSet<String> distinct = new TreeSet<>();
        for (String key : Objects.requireNonNull(keys, "keys")) {
            distinct.add(Objects.requireNonNull(key, "keys must not contain null"));
        }
        if (distinct.isEmpty() || distinct.size() > MOST_KEYS) {
            throw new IllegalArgumentException(
                    "keys must have from 1 to " + MOST_KEYS + " distinct elements: " + distinct.size());
        }
        List<String> sorted = List.copyOf(distinct);
        sorted.forEach(key -> locks.acquireOrFail(key, options)); // throws for bad arguments, and sends nothing
        return CallerSignals.publishedOn(null,
                new MonoDiscardOnCancel<>(() -> new SeveralKeys(locks, sorted, options), null));
    }

    /** The lock of each key, in the order of the keys, for what {@link #acquireOrFail} has emitted. */
    public static Map<String, RedisLock> parts(RedisLock all) {
        return ((CompositeLock) all).byKey();
    }

    @Override
    public Mono<RedisLock> run() {
        return new SubscribedFirst<>(caller -> new SubscribedFirst.Step<>(outcome.asMono(), () -> {
            context = Context.of(caller);
            change(this::advance);
        }));
    }

    @Override
    public void cancelled() {
        change(steps -> giveUp(Mono.empty(), steps));
    }

    @Override
    public void abandon(RedisLock lock, ContextView caller) {
        lock.release().contextWrite(caller).subscribe();
    }

    /** Makes a change under the monitor, unless the outcome is settled, and then runs what follows from it. */
    private void change(Consumer<Steps> change) {
        Steps steps = new Steps();
        synchronized (this) {
            if (!settled) {
                change.accept(steps);
            }
        }
        steps.run();
    }

    private void advance(Steps steps) {
        for (Part part : parts) {
            if (part.lock == null) {
                if (part.end != null) {
                    giveUp(part.end, steps);
                }
                return;
            }
        }
        if (parts.size() < keys.size()) {
            askForMore(steps);
        } else {
            List<Part> all = List.copyOf(parts);
            steps.then(() -> complete(all));
        }
    }

    private void askForMore(Steps steps) {
        boolean atOnce = budget.nextStepLeavesTimeToWait() && !parts.isEmpty();
        long end = Math.min(keys.size(), parts.size() + (atOnce ? Math.max(1, spareCalls.getAsLong()) : 1));
        while (parts.size() < end) {
            Part part = new Part(parts.size());
            parts.add(part);
            steps.then(part::ask);
        }
    }

    /** Asks each part, because a loss is signalled a moment after it happens. */
    private void complete(List<Part> all) {
        List<RedisLock> held = locksOf(all);
        for (int index = 0; index < held.size(); index++) {
            if (!held.get(index).isAcquired()) {
                all.get(index).lost(held.get(index).loss().orElse(null));
                return;
            }
        }
        change(steps -> {
            if (parts.equals(all)) {
                settled = true;
                steps.then(() -> outcome.tryEmitValue(new CompositeLock(keys, held)));
            }
        });
    }

    private static List<RedisLock> locksOf(List<Part> parts) {
        return parts.stream().map(part -> part.lock).filter(Objects::nonNull).toList();
    }

    /** Releases all parts, and then ends as {@code end} does: empty or with an error. */
    private void giveUp(Mono<?> end, Steps steps) {
        settled = true;
        Mono<Void> release = dropFrom(0, steps);
        Mono<?> hidden = end.hide(); // then() would throw a fatal error
        steps.then(() -> release.then(hidden).subscribe(null, outcome::tryEmitError, outcome::tryEmitEmpty));
    }

    private void giveBackFrom(int index, Steps steps) {
        if (index < parts.size()) {
            steps.then(dropFrom(index, steps)::subscribe);
        }
    }

    /** Ends the waits of the parts from this one on, and returns their release. */
    private Mono<Void> dropFrom(int index, Steps steps) {
        List<Part> later = parts.subList(index, parts.size());
        later.stream().filter(part -> part.lock == null).forEach(part -> steps.then(part.waiting::dispose));
        List<RedisLock> dropped = locksOf(later);
        later.clear();
        return Mono.defer(() -> CompositeLock.onAll(dropped, RedisLock::release))
                .onErrorComplete().then().contextWrite(context);
    }

    /** The acquisition of one key. It takes a lock even after a cancel, so that it is released. */
    private final class Part implements CoreSubscriber<RedisLock>, CallContext.Part {

        private final int index;
        private final Context ofPart;
        private final Disposable.Swap waiting = Disposables.swap();
        private volatile boolean served;
        private volatile @Nullable RedisLock lock;
        /** How it has ended without a lock. */
        private @Nullable Mono<?> end;

        private Part(int index) {
            this.index = index;
            this.ofPart = CallContext.asPart(index == 0 ? context : CallContext.withPriority(context), this);
        }

        private void ask() {
            if (!waiting.isDisposed()) {
                Mono.defer(() -> locks.acquireOrFail(keys.get(index), budget.remaining())).subscribe(this);
                if (!served) {
                    waits(); // in a decorator, which may be waiting for another caller
                }
            }
        }

        @Override
        public void servedBy(Engine engine) {
            served = true;
            budget.begin(engine.time());
            spareCalls = engine.spareCalls();
        }

        /** Another thread may have ended the wait already, and then asks for no more keys. */
        @Override
        public void waits() {
            ifCounted(steps -> {
                if (lock == null) {
                    giveBackFrom(index + 1, steps);
                }
            });
        }

        @Override
        public void giveUpAll(Mono<?> with) {
            change(steps -> giveUp(with, steps));
        }

        private void lost(@Nullable LockLoss reason) {
            ifCounted(steps -> {
                if (reason == LockLoss.MAX_HOLD_REACHED) { // a revocation, because the hold has not begun
                    giveUp(Mono.error(() -> new LockLostException(keys.get(index), reason, true)), steps);
                } else if (budget.left().isZero()) {
                    giveUp(Mono.error(() -> Unavailable.unavailable(LockKey.of("", keys.get(index)),
                            "it was lost before all keys were acquired, and the wait is over", false)), steps);
                } else {
                    giveBackFrom(index, steps);
                    advance(steps);
                }
            });
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            if (waiting.replace(subscription::cancel)) {
                subscription.request(Long.MAX_VALUE);
            }
        }

        @Override
        public void onNext(RedisLock acquired) {
            ifCounted(steps -> {
                lock = acquired;
                steps.then(() -> acquired.lost().subscribe(this::lost, failure -> giveUpAll(Mono.error(failure))));
                advance(steps);
            });
            if (lock == null) {
                abandon(acquired, context);
            }
        }

        @Override
        public void onError(Throwable failure) {
            ended(Mono.error(failure));
        }

        @Override
        public void onComplete() {
            if (lock == null) {
                ended(Mono.empty());
            }
        }

        private void ended(Mono<?> how) {
            ifCounted(steps -> {
                end = how;
                advance(steps);
            });
        }

        private void ifCounted(Consumer<Steps> change) {
            change(steps -> {
                if (index < parts.size() && parts.get(index) == this) {
                    change.accept(steps);
                }
            });
        }

        @Override
        public Context currentContext() {
            return ofPart;
        }
    }
}
