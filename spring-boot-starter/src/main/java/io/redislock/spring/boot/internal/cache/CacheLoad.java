package io.redislock.spring.boot.internal.cache;

import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.Evictable;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.cache.Cache;
import org.springframework.core.NestedExceptionUtils;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Signal;

/**
 * One caller's {@link Cache#retrieve(Object, Supplier)} on the real cache, which looks up, loads and stores. It runs at
 * most once, and is never cancelled.
 *
 * <p>A value that an eviction has outdated is not stored. Callers that came after the eviction may still be waiting,
 * and would find it. Without client tracking the holder hears of a deleted lock only when it renews, so it does that
 * before it stores. Any other trouble with the lock says nothing about the value, which is then stored as usual.
 *
 * <p>To the cache, an outdated load looks like a failure. A custom one may answer that with a fallback or another call
 * of the loader, and neither must reach the application.
 */
final class CacheLoad<T> {

    /** The entry that this thread is calling a loader for. A cached method may pass its key on to another one. */
    private static final ThreadLocal<String> LOADING = new ThreadLocal<>();

    private final CacheEntry entry;
    private final Supplier<CompletableFuture<T>> loader;
    private final Mono<T> result;
    private volatile @Nullable Mono<Boolean> lockWasDeleted;
    private volatile @Nullable Unstored unstored;
    private volatile boolean begun;
    private volatile boolean outdated;

    CacheLoad(CacheEntry entry, Supplier<CompletableFuture<T>> loader) {
        this.entry = entry;
        this.loader = loader;
        this.result = Mono.fromFuture(this::retrieve, true).materialize()
                .map(answer -> unstored == null ? answer : Signal.<T>error(unstored))
                .<T>dematerialize().onErrorResume(this::unstoredValue).cache();
    }

    static boolean isRunningOnThisThread(CacheEntry entry) {
        return entry.name().equals(LOADING.get());
    }

    /** The first subscriber begins the load. */
    Mono<T> result() {
        return result;
    }

    Mono<T> resultUnder(RedisLock lock, Duration expiry) {
        begun = true;
        // Other kinds of caches may log a failed loader, or pass the failure to callers that we never see.
        if (RedisStorage.of(entry.cache()).isPresent()) {
            lockWasDeleted = lock.extend(expiry).onErrorReturn(false).map(extended -> Evictable.wasDeleted(lock));
        }
        return result;
    }

    boolean hasBegun() {
        return begun;
    }

    void outdate() {
        outdated = true;
    }

    boolean isOutdated() {
        return outdated;
    }

    private CompletableFuture<T> retrieve() {
        begun = true;
        return loading(() -> entry.cache().retrieve(entry.key(), this::load));
    }

    private CompletableFuture<T> load() {
        if (unstored != null) {
            return CompletableFuture.failedFuture(unstored);
        }
        Mono<Boolean> check = lockWasDeleted;
        CompletableFuture<T> loaded = loading(loader);
        return check == null ? loaded : loaded.thenCompose(value -> check.toFuture().thenApply(deleted -> {
            if (deleted || outdated) {
                outdate();
                unstored = new Unstored(value);
                throw unstored;
            }
            return value;
        }));
    }

    @SuppressWarnings("unchecked") // from a loader for the same key
    private Mono<T> unstoredValue(Throwable failure) {
        return NestedExceptionUtils.getMostSpecificCause(failure) instanceof Unstored carrier
                ? Mono.justOrEmpty((T) carrier.value) : Mono.error(failure);
    }

    private <R> R loading(Supplier<R> call) {
        String outer = LOADING.get();
        LOADING.set(entry.name());
        try {
            return call.get();
        } finally {
            LOADING.set(outer);
        }
    }

    /** Carries a value past the cache: failing is the only way for a loader to keep it from being stored. */
    @SuppressWarnings("serial")
    private static final class Unstored extends RuntimeException {

        private final transient @Nullable Object value;

        Unstored(@Nullable Object value) {
            super("The entry was evicted during its load, so the value is returned but not cached", null, false, false);
            this.value = value;
        }
    }
}
