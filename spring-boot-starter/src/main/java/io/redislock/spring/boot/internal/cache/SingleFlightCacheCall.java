package io.redislock.spring.boot.internal.cache;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.flight.FlightErrorCopier;
import io.redislock.reactor.internal.flight.MissingSingleFlightException;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.cache.Cache;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Signal;
import reactor.core.publisher.Sinks;

/**
 * One call of {@link Cache#retrieve(Object, Supplier)} on a single-flight cache.
 *
 * <p>On a miss, the call joins the entry's flight, in which one caller loads the value under the lock. What the other
 * callers do depends on the outcome:
 * <ul>
 * <li>The load ends: the caller normally gets a copy of the value or failure.
 * <li>The entry is evicted or the lock is lost: the caller starts over.
 * <li>The lock stays busy or is unavailable: the caller loads the entry itself, without the lock.
 * </ul>
 *
 * <p>Different entries can have the same lock, for example if a custom cache adds a tenant to its keys. So a waiting
 * caller takes the copy only if both callers are known to use the same cache and Redis key. Otherwise it retrieves its
 * entry itself, and usually finds the value cached.
 */
final class SingleFlightCacheCall<T> {

    /**
     * How many flights a call joins before it loads without the lock. Without a limit, an entry that is evicted faster
     * than it can be loaded would keep its callers waiting until their timeout.
     */
    private static final int MAX_FLIGHTS = 3;

    private final ReactiveRedisLocks locks;
    private final LockOptions options;
    private final Map<String, SingleFlightCacheCall<?>> loadingCalls;
    private final CacheEntryReference entry;
    private final PerCallerCacheEntryLoad<T> load;
    private final long startNanos = System.nanoTime();
    private final Sinks.Empty<Outcome<T>> evictionSignal = Sinks.empty();

    private record Outcome<T>(SingleFlightCacheCall<T> caller, Signal<T> signal) {
    }

    SingleFlightCacheCall(ReactiveRedisLocks locks, LockOptions options,
            Map<String, SingleFlightCacheCall<?>> loadingCalls, CacheEntryReference entry,
            Supplier<CompletableFuture<T>> loader) {
        this.locks = locks;
        this.options = options;
        this.loadingCalls = loadingCalls;
        this.entry = entry;
        this.load = new PerCallerCacheEntryLoad<>(entry, loader);
    }

    Mono<T> getFromCacheOrLoad() {
        // singleFlight subscribes to the lookup again, for example after it has acquired the lock. A second read would
        // be wasted, because the load's Cache.retrieve(key, loader) checks the cache itself.
        AtomicBoolean lookedUp = new AtomicBoolean();
        return joinFlight(1, options, Mono.defer(() -> lookedUp.getAndSet(true) ? Mono.empty() : lookUpInCache()));
    }

    String cacheName() {
        return entry.cache().getName();
    }

    /** Takes effect before it returns, so that a caller that arrives after the eviction cannot join the old load. */
    void onEviction() {
        load.markOutdated();
        evictionSignal.tryEmitEmpty();
    }

    private Mono<T> joinFlight(int flightNumber, LockOptions waitOptions, Mono<Outcome<T>> lookup) {
        // Failures of the cache and the loader normally arrive as Outcome values. An error signal here means a problem
        // with the lock, a cache that does not support retrieve(key), or a value that could not be copied.
        return Mono.defer(() -> locks.singleFlight(entry.lockKey(), waitOptions, lookup, computation()))
                .contextWrite(ExpectedLockDeletionMarker::mark)
                .map(this::useOutcomeOrLoadAlone)
                .onErrorComplete(LockLostException.class)
                .onErrorReturn(failure -> !(failure instanceof MissingSingleFlightException), load.result())
                .defaultIfEmpty(Mono.defer(() -> rejoinOrLoadAlone(flightNumber)))
                .flatMap(result -> result);
    }

    private Mono<T> rejoinOrLoadAlone(int flightNumber) {
        Duration remainingWait = options.waitAtMost().orElseThrow().minusNanos(System.nanoTime() - startNanos);
        return load.hasBegun() || flightNumber == MAX_FLIGHTS || remainingWait.isNegative() ? load.result()
                : joinFlight(flightNumber + 1, options.waitAtMost(remainingWait), Mono.empty());
    }

    private Function<RedisLock, Mono<Outcome<T>>> computation() {
        if (!load.canSkipCaching()) {
            return lock -> loadUnderLock(lock, Mono.just(false));
        }
        Mono<Mono<Boolean>> generation = CacheGeneration.watch(locks, options, cacheName());
        return lock -> generation.flatMap(wasCleared -> loadUnderLock(lock, wasCleared));
    }

    /** Completes empty if the value could be stale, which makes the flight's other callers start over. */
    private Mono<Outcome<T>> loadUnderLock(RedisLock lock, Mono<Boolean> wasCleared) {
        if (load.hasBegun()) {
            // This caller gave up waiting and began to load without the lock, which has now arrived after all. That
            // load may have missed an eviction, so the flight must not share its value.
            return Mono.empty();
        }
        Mono<Outcome<T>> loaded = load.loadUnderLock(lock, options.expiry(), wasCleared).materialize()
                .filter(signal -> !load.isOutdated())
                .map(signal -> new Outcome<>(this, signal));
        loadingCalls.put(entry.lockKey(), this);
        return evictionSignal.asMono().or(loaded).doFinally(end -> loadingCalls.remove(entry.lockKey(), this));
    }

    private Mono<T> useOutcomeOrLoadAlone(Outcome<T> outcome) {
        if (outcome.caller == this) {
            return Mono.just(outcome.signal).dematerialize();
        }
        if (entry.cache() instanceof FixedKeyRedisCache ownCache
                && outcome.caller.entry.cache() instanceof FixedKeyRedisCache loaderCache
                && ownCache.hasSameEntryAs(loaderCache)) {
            Throwable failure = outcome.signal.getThrowable();
            return failure == null ? Mono.justOrEmpty(unwrapValue(loaderCache.deserializeValueCopy()))
                    // hide() makes flatMap subscribe to this Mono instead of evaluating it directly. A direct
                    // evaluation would throw a fatal error, such as a LinkageError, instead of passing it to onError.
                    : Mono.<T>error(FlightErrorCopier.copyForOtherCaller(failure)).hide();
        }
        return load.result();
    }

    /**
     * The result is empty on a miss. The outcome's signal is {@code onComplete} for a cached {@code null}, and
     * {@code onError} if the cache's future has failed. The {@code Mono} itself fails if {@code retrieve} throws.
     */
    private Mono<Outcome<T>> lookUpInCache() {
        return Mono.fromSupplier(() -> entry.cache().retrieve(entry.key()))
                .flatMap(future -> Mono.fromFuture(future, true)
                        .cache() // after a cancel, fromFuture would log a failure as dropped
                        .map(found -> {
                            T value = unwrapValue(found);
                            return value == null ? Signal.<T>complete() : Signal.next(value);
                        })
                        .onErrorResume(failure -> Mono.just(Signal.error(failure))))
                .map(signal -> new Outcome<>(this, signal));
    }

    @SuppressWarnings("unchecked") // The cache itself makes the same unchecked cast.
    private @Nullable T unwrapValue(Object found) {
        return (T) (found instanceof Cache.ValueWrapper wrapper ? wrapper.get() : found);
    }
}
