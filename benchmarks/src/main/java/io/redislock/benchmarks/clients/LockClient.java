package io.redislock.benchmarks.clients;

import reactor.core.publisher.Mono;

/**
 * One library on one server, by the calls that all of them have in common. Nothing is sent before it is subscribed to,
 * and each subscription is a new acquisition with an owner of its own.
 */
public interface LockClient extends AutoCloseable {

    /** Acquires a free key and releases it: {@code true}, or {@code false} or empty when it was not free. */
    Mono<Boolean> cycle(String key);

    /** Waits for a key, however long that takes. */
    Mono<Grant> acquire(String key);

    /** Waits for a key, does the work, and releases the key. */
    default <T> Mono<T> withLock(String key, Mono<T> work) {
        return Mono.usingWhen(acquire(key), grant -> work, Grant::release);
    }

    /** Looks a value up, and builds it under the lock if it is missing, in the best way that the library has. */
    default <T> Mono<T> singleFlight(String key, Mono<T> lookup, Mono<T> build) {
        return lockEach(key, lookup, build);
    }

    /** The same, with the lock and a second lookup for each caller that misses. */
    default <T> Mono<T> lockEach(String key, Mono<T> lookup, Mono<T> build) {
        return lookup.switchIfEmpty(Mono.defer(() -> withLock(key, lookup.switchIfEmpty(build))));
    }

    @Override
    void close();
}
