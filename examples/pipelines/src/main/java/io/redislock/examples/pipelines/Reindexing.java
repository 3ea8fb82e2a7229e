package io.redislock.examples.pipelines;

import java.time.Duration;
import java.util.function.Function;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * A search index is rebuilt under a lock from {@code acquire}, in two ways. Reactor's {@code usingWhen} only releases
 * the lock. {@link RedisLock#usingWhenMany} also stops the work when the lock is lost.
 *
 * <p>In both, a busy lock is an <em>empty</em> {@code Flux}, which looks like an index of no documents. Use
 * {@code acquireOrFail} to get an error instead.
 */
final class Reindexing {

    private static final LockOptions RENEWED = LockOptions.defaults()
            .name("reindex")
            .expiry(Duration.ofSeconds(30))
            .waitAtMost(Duration.ZERO) // a second rebuild would only repeat the first
            .autoRenew(Duration.ofHours(1))
            .commandTimeout(Duration.ofSeconds(10)); // background work can wait longer than a request

    private final ReactiveRedisLocks locks;
    private final Flux<String> documents;
    private final Function<String, Mono<String>> index;

    /** @param index puts a document into the index, and emits it */
    Reindexing(ReactiveRedisLocks locks, Flux<String> documents, Function<String, Mono<String>> index) {
        this.locks = locks;
        this.documents = documents;
        this.index = index;
    }

    /** Emits what was indexed. Goes on to the end when the lock is lost, beside whoever has it then. */
    Flux<String> unwatched() {
        return Flux.usingWhen(
                locks.acquire("reindex", RENEWED),
                lock -> documents.concatMap(index),
                RedisLock::release);
    }

    /** Emits what was indexed. Stops when the lock is lost, and fails with {@link LockLostException}. */
    Flux<String> watched() {
        return RedisLock.usingWhenMany(locks.acquire("reindex", RENEWED), lock -> documents.concatMap(index));
    }
}
