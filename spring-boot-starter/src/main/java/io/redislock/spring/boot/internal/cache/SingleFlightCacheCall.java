package io.redislock.spring.boot.internal.cache;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.flight.FlightErrorCopier;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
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
 * One call of {@link Cache#retrieve(Object, Supplier)} on a cache that lets only one caller at a time load a missing
 * entry.
 *
 * <p>On a miss, one caller takes the entry's lock, loads the value and stores it. The other callers in this process
 * wait. What a waiting caller does next depends on the outcome:
 * <ul>
 * <li>The load ends: the caller normally gets a copy of the value or failure.
 * <li>The entry is evicted or the lock is lost: the caller starts over.
 * <li>The lock stays busy or is unavailable: the caller loads the entry itself, without the lock.
 * </ul>
 *
 * <p>Different entries can have the same lock, for example if a custom cache adds a tenant to its keys. So a waiting
 * caller takes the copy only if both callers are known to use the same cache and Redis key. Otherwise the waiting
 * caller retrieves its entry itself, and usually finds the value cached.
 */
final class SingleFlightCacheCall<T> {

    /**
     * The maximum number of times that a call waits for a load under the lock, before it loads the entry without the
     * lock. An eviction during a load makes the waiting callers start again. Without this limit, an entry that is
     * evicted faster than it can be loaded would keep them waiting until their timeout.
     */
    private static final int MAX_FLIGHTS = 3;

    private final ReactiveRedisLocks locks;
    private final LockOptions options;
    private final Map<String, SingleFlightCacheCall<?>> loadingCalls;
    private final CacheEntryReference entry;
    private final PerCallerCacheEntryLoad<T> load;
    private final long startNanos = System.nanoTime();
    private final Sinks.Empty<Outcome<T>> evictionSignal = Sinks.empty();

    /** The result of looking up or loading a cache entry, together with the call that produced it. */
    private record Outcome<T>(SingleFlightCacheCall<T> caller, Signal<T> signal) {
    }

    /**
     * Creates a call, which does nothing until {@link #getFromCacheOrLoad} is subscribed to.
     *
     * @param loadingCalls the map in which this call registers itself while it loads under the lock, so that an
     *     eviction can find it
     */
    SingleFlightCacheCall(ReactiveRedisLocks locks, LockOptions options,
            Map<String, SingleFlightCacheCall<?>> loadingCalls, CacheEntryReference entry,
            Supplier<CompletableFuture<T>> loader) {
        this.locks = locks;
        this.options = options;
        this.loadingCalls = loadingCalls;
        this.entry = entry;
        this.load = new PerCallerCacheEntryLoad<>(entry, loader);
    }

    /**
     * Returns the entry's value from the cache. On a miss, one caller loads the value, and the other callers wait for
     * it.
     */
    Mono<T> getFromCacheOrLoad() {
        // Read the cache only on the first subscription, and report a miss on later ones. locks.singleFlight subscribes
        // to this lookup again, for example after it has acquired the lock. A second read would be wasted: the next
        // step is Cache.retrieve(key, loader), which checks the cache itself.
        AtomicBoolean lookedUp = new AtomicBoolean();
        return joinFlight(1, options, Mono.defer(() -> lookedUp.getAndSet(true) ? Mono.empty() : lookUpInCache()));
    }

    String cacheName() {
        return entry.cache().getName();
    }

    /**
     * Reacts to an eviction of the entry that this call is loading: marks the load's value as stale, and makes the
     * other callers stop waiting for it. Both happen before this method returns, so that a caller that arrives after
     * the eviction cannot join the old load and get its stale value.
     */
    void markLoadOutdatedAndWakeWaiters() {
        load.markOutdated();
        evictionSignal.tryEmitEmpty();
    }

    private Mono<T> joinFlight(int flightNumber, LockOptions waitOptions, Mono<Outcome<T>> lookup) {
        // Failures of the cache and the loader normally arrive as Outcome values. An error signal here means a problem
        // with the lock, a cache that does not support retrieve(key), or a value that could not be copied.
        return Mono.defer(() -> locks.singleFlight(entry.lockKey(), waitOptions, lookup, this::loadUnderLock))
                .contextWrite(ExpectedLockDeletionMarker::mark)
                .map(this::useOutcomeOrLoadAlone)
                .onErrorComplete(LockLostException.class)
                .onErrorReturn(load.result())
                .defaultIfEmpty(Mono.defer(() -> rejoinOrLoadAlone(flightNumber)))
                .flatMap(result -> result);
    }

    private Mono<T> rejoinOrLoadAlone(int flightNumber) {
        Duration remainingWait = options.waitAtMost().orElseThrow().minusNanos(System.nanoTime() - startNanos);
        return load.hasBegun() || flightNumber == MAX_FLIGHTS || remainingWait.isNegative() ? load.result()
                : joinFlight(flightNumber + 1, options.waitAtMost(remainingWait), Mono.empty());
    }

    /**
     * Loads the cache entry under its lock, for all callers in this process that wait for the entry. Completes empty if
     * the value could be stale, for example after an eviction, so that the waiting callers try again.
     */
    private Mono<Outcome<T>> loadUnderLock(RedisLock lock) {
        if (load.hasBegun()) {
            // This caller gave up waiting for the lock and began to load without it, but the lock has now arrived after
            // all. The other callers in this process are waiting to share the result of this method. They must not get
            // the value of that unlocked load, which may have missed an eviction and be stale. So return an empty
            // result, which makes each of those callers try again.
            return Mono.empty();
        }
        Mono<Outcome<T>> loaded = load.loadUnderLock(lock, options.expiry()).materialize()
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
     * Reads the entry from the cache with {@code Cache.retrieve(key)}, without loading it. On a miss, the returned
     * {@code Mono} is empty. Otherwise it emits an {@code Outcome}, which wraps the result of the read as a Reactor
     * {@code Signal}:
     * <ul>
     * <li>{@code onNext} if the cache has a value.
     * <li>{@code onComplete} if the cache has stored {@code null}.
     * <li>{@code onError} if the future that {@code retrieve} returned has failed.
     * </ul>
     *
     * <p>If {@code retrieve} throws instead of returning a future, the {@code Mono} fails. That happens, for example,
     * with a cache that does not support {@code retrieve}.
     */
    private Mono<Outcome<T>> lookUpInCache() {
        return Mono.fromSupplier(() -> entry.cache().retrieve(entry.key()))
                .flatMap(future -> Mono.fromFuture(future, true)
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
