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
 * One caller's invocation of {@link Cache#retrieve(Object, Supplier)} on the underlying cache. The invocation runs at
 * most once, and is never cancelled.
 *
 * <p>If the entry is evicted during the load, the loaded value may be stale, so the cache must not store it. A cache
 * stores nothing if the loader fails. So if a Redis cache is loading under the entry's lock, this class makes the
 * loader fail with a {@link SkipCachingStaleValueException}. The caller never sees that exception. The caller gets the
 * loaded value, even if a custom cache reacts to the exception with a fallback value or a retry.
 *
 * <p>The eviction may also happen in another application instance. That instance deletes the entry's lock, but Redis
 * does not always report the deletion to the holder. So this class tries to extend the lock after the loader has
 * produced the value. If the lock turns out to be deleted, the value counts as stale. Any other failure of the
 * extension, such as a timeout, is ignored.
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
    private volatile @Nullable Mono<Boolean> lockDeletionCheck;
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

    /** Returns the result of the load. The first subscription starts the load, and later ones get the same result. */
    Mono<T> result() {
        return result;
    }

    Mono<T> loadUnderLock(RedisLock lock, Duration expiry) {
        begun = true;
        // This check makes the loader throw if the entry was evicted during the load, so that the stale value is not
        // stored. Enable it only for Redis caches: other caches may log the exception or pass it to other callers.
        if (RedisCacheWriterAndName.of(entry.cache()).isPresent()) {
            lockDeletionCheck = lock.extend(expiry).onErrorReturn(false)
                    .map(extended -> ExpectedLockDeletionMarker.wasLostThroughDeletion(lock));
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
        return runMarkedAsLoading(() -> entry.cache().retrieve(entry.key(), this::callLoaderAndRejectStaleValue));
    }

    private CompletableFuture<T> callLoaderAndRejectStaleValue() {
        if (uncachedValue != null) {
            return CompletableFuture.failedFuture(uncachedValue);
        }
        Mono<Boolean> check = lockDeletionCheck;
        CompletableFuture<T> loaded = runMarkedAsLoading(loader);
        return check == null ? loaded : loaded.thenCompose(value -> check.toFuture().thenApply(deleted -> {
            if (deleted || outdated) {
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

    /**
     * The failure by which a loader keeps the cache from storing a value whose entry was evicted during the load. A
     * loader has no other way to prevent the store. The exception carries the value, so that the caller still gets it.
     */
    @SuppressWarnings("serial")
    private static final class SkipCachingStaleValueException extends RuntimeException {

        private final transient @Nullable Object value;

        SkipCachingStaleValueException(@Nullable Object value) {
            super("The entry was evicted during its load, so the value is returned but not cached", null, false, false);
            this.value = value;
        }
    }
}
