package io.redislock.spring.boot.internal.cache;

import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.cache.Cache;
import org.springframework.core.NestedExceptionUtils;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Signal;

/**
 * One caller's invocation of {@link Cache#retrieve(Object, Supplier)} on the underlying cache. It runs at most once,
 * and is never cancelled.
 *
 * <p>If the entry is evicted during the load, the cache must not store the value, and a loader can prevent that only by
 * failing. So if a Redis cache is loading under the entry's lock, the loader then fails with a
 * {@link SkipCachingStaleValueException}, which carries the value. The caller gets that value, even if a custom cache
 * reacts to the exception with a fallback or a retry.
 *
 * <p>An eviction on another instance deletes the lock, but Redis does not always report that to the holder. The lock is
 * therefore extended after the loader has produced the value, which is stale if the lock turns out to be deleted. Any
 * other failure of the extension, such as a timeout, is ignored. The {@link CacheGeneration} is checked at the same
 * time.
 */
final class PerCallerCacheEntryLoad<T> {

    /**
     * The name of the cache entry that the current thread is loading. A cached method may call another cached method
     * with the same key, and that nested call must not wait for the lock that the outer call holds.
     */
    private static final ThreadLocal<String> ENTRY_BEING_LOADED = new ThreadLocal<>();

    private final CacheEntryReference entry;
    private final Supplier<CompletableFuture<T>> loader;
    private final Mono<T> result;
    private volatile @Nullable Mono<Boolean> stalenessCheck;
    private volatile @Nullable SkipCachingStaleValueException uncachedValue;
    private volatile boolean begun;
    private volatile boolean outdated;

    PerCallerCacheEntryLoad(CacheEntryReference entry, Supplier<CompletableFuture<T>> loader) {
        this.entry = entry;
        this.loader = loader;
        this.result = Mono.fromFuture(this::retrieveThroughCache, true).materialize()
                .map(signal -> uncachedValue == null ? signal : Signal.<T>error(uncachedValue))
                .<T>dematerialize().onErrorResume(this::recoverUncachedValue).cache();
    }

    static boolean isRunningOnThisThread(CacheEntryReference entry) {
        return entry.name().equals(ENTRY_BEING_LOADED.get());
    }

    Mono<T> result() {
        return result;
    }

    /** Returns true only for a Redis cache. Others may log the loader's failure, or pass it to other callers. */
    boolean canSkipCaching() {
        return RedisCacheWriterAndName.of(entry.cache()).isPresent();
    }

    Mono<T> loadUnderLock(RedisLock lock, Duration expiry, Mono<Boolean> wasCleared) {
        begun = true;
        if (canSkipCaching()) {
            stalenessCheck = lock.extend(expiry).onErrorReturn(false).zipWith(wasCleared,
                    (extended, cleared) -> cleared || ExpectedLockDeletionMarker.wasLostThroughDeletion(lock));
        }
        return result;
    }

    boolean hasBegun() {
        return begun;
    }

    void markOutdated() {
        outdated = true;
    }

    boolean isOutdated() {
        return outdated;
    }

    private CompletableFuture<T> retrieveThroughCache() {
        begun = true;
        return runMarkedAsLoading(() -> entry.cache().retrieve(entry.key(), this::callLoader));
    }

    private CompletableFuture<T> callLoader() {
        if (uncachedValue != null) {
            return CompletableFuture.failedFuture(uncachedValue);
        }
        Mono<Boolean> check = stalenessCheck;
        CompletableFuture<T> loaded = runMarkedAsLoading(loader);
        return check == null ? loaded : loaded.thenCompose(value -> check.toFuture().thenApply(stale -> {
            if (stale || outdated) {
                markOutdated();
                uncachedValue = new SkipCachingStaleValueException(value);
                throw uncachedValue;
            }
            return value;
        }));
    }

    @SuppressWarnings("unchecked") // The cast is safe: a loader for the same cache key produced the value.
    private Mono<T> recoverUncachedValue(Throwable failure) {
        return NestedExceptionUtils.getMostSpecificCause(failure) instanceof SkipCachingStaleValueException carrier
                ? Mono.justOrEmpty((T) carrier.value) : Mono.error(failure);
    }

    private <R> R runMarkedAsLoading(Supplier<R> call) {
        String outer = ENTRY_BEING_LOADED.get();
        ENTRY_BEING_LOADED.set(entry.name());
        try {
            return call.get();
        } finally {
            ENTRY_BEING_LOADED.set(outer);
        }
    }

    @SuppressWarnings("serial")
    private static final class SkipCachingStaleValueException extends RuntimeException {

        private final transient @Nullable Object value;

        SkipCachingStaleValueException(@Nullable Object value) {
            super("The entry was evicted during its load, so the value is returned but not cached", null, false, false);
            this.value = value;
        }
    }
}
