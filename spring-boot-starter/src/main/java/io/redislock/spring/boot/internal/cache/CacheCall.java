package io.redislock.spring.boot.internal.cache;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.flight.SharedErrors;
import io.redislock.reactor.internal.work.Evictable;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.cache.Cache;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Signal;
import reactor.core.publisher.Sinks;

/**
 * One call of {@link Cache#retrieve(Object, Supplier)}, which joins a flight if it misses.
 *
 * <p>The flight decides whether and when the caller runs its own {@link CacheLoad}. One caller, the builder, runs it
 * under the lock. The others get its failure or a copy of its value if they provably asked for the same entry, and
 * otherwise run their own afterwards, which usually hits. If the entry is evicted or the lock is lost, the builder goes
 * on alone and the others form a new flight. If the lock stays busy or is unavailable, each loads for itself.
 *
 * <p>Failures of the cache and the loader pass through the flight as values, so that every error is the lock's.
 */
final class CacheCall<T> {

    /** Where evictions come faster than loads end, no flight succeeds, and callers would use up their whole wait. */
    private static final int MAX_FLIGHTS = 3;

    private final ReactiveRedisLocks locks;
    private final LockOptions options;
    private final Map<String, CacheCall<?>> builders;
    private final CacheEntry entry;
    private final CacheLoad<T> load;
    private final long startNanos = System.nanoTime();
    private final Sinks.Empty<Outcome<T>> eviction = Sinks.empty();

    /** What the lookup or the load of one caller has ended with. */
    private record Outcome<T>(CacheCall<T> caller, Signal<T> signal) {
    }

    /** @param builders where the call lists itself while it holds the lock */
    CacheCall(ReactiveRedisLocks locks, LockOptions options, Map<String, CacheCall<?>> builders, CacheEntry entry,
            Supplier<CompletableFuture<T>> loader) {
        this.locks = locks;
        this.options = options;
        this.builders = builders;
        this.entry = entry;
        this.load = new CacheLoad<>(entry, loader);
    }

    /** The flight's later lookups are left out, because a load begins with one of its own. */
    Mono<T> result() {
        AtomicBoolean lookedUp = new AtomicBoolean();
        return flight(1, options, Mono.defer(() -> lookedUp.getAndSet(true) ? Mono.empty() : lookup()));
    }

    String cacheName() {
        return entry.cache().getName();
    }

    /** Closes the flight that this call builds for, before it returns. */
    void evict() {
        load.outdate();
        eviction.tryEmitEmpty();
    }

    private Mono<T> flight(int number, LockOptions waiting, Mono<Outcome<T>> lookup) {
        return Mono.defer(() -> locks.singleFlight(entry.lockKey(), waiting, lookup, this::build))
                .contextWrite(Evictable::mark)
                .map(this::resultOf)
                .onErrorComplete(LockLostException.class)
                .onErrorReturn(load.result())
                .defaultIfEmpty(Mono.defer(() -> afterAbandonedFlight(number)))
                .flatMap(result -> result);
    }

    private Mono<T> afterAbandonedFlight(int number) {
        Duration left = options.waitAtMost().orElseThrow().minusNanos(System.nanoTime() - startNanos);
        return load.hasBegun() || number == MAX_FLIGHTS || left.isNegative() ? load.result()
                : flight(number + 1, options.waitAtMost(left), Mono.empty());
    }

    /** Empty if the flight is abandoned. */
    private Mono<Outcome<T>> build(RedisLock lock) {
        if (load.hasBegun()) {
            return Mono.empty(); // the flight has outlasted this caller's wait, and no lock has vouched for its load
        }
        Mono<Outcome<T>> loaded = load.resultUnder(lock, options.expiry()).materialize()
                .filter(signal -> !load.isOutdated())
                .map(signal -> new Outcome<>(this, signal));
        builders.put(entry.lockKey(), this);
        return eviction.asMono().or(loaded).doFinally(end -> builders.remove(entry.lockKey(), this));
    }

    private Mono<T> resultOf(Outcome<T> outcome) {
        if (outcome.caller == this) {
            return Mono.just(outcome.signal).dematerialize();
        }
        if (entry.cache() instanceof FixedKeyCache own && outcome.caller.entry.cache() instanceof FixedKeyCache built
                && own.hasSameEntryAs(built)) {
            Throwable failure = outcome.signal.getThrowable();
            return failure == null ? Mono.justOrEmpty(valueOf(built.copyOfValue()))
                    : Mono.<T>error(SharedErrors.forAnother(failure)).hide(); // or flatMap would throw a fatal one
        }
        return load.result();
    }

    /** Empty for a miss. A cached {@code null} is a completion. Fails if the cache has no such lookup. */
    private Mono<Outcome<T>> lookup() {
        return Mono.fromSupplier(() -> entry.cache().retrieve(entry.key()))
                .flatMap(answer -> Mono.fromFuture(answer, true)
                        .map(found -> {
                            T value = valueOf(found);
                            return value == null ? Signal.<T>complete() : Signal.next(value);
                        })
                        .onErrorResume(failure -> Mono.just(Signal.error(failure))))
                .map(signal -> new Outcome<>(this, signal));
    }

    @SuppressWarnings("unchecked") // as in the cache itself
    private @Nullable T valueOf(Object found) {
        return (T) (found instanceof Cache.ValueWrapper wrapper ? wrapper.get() : found);
    }
}
