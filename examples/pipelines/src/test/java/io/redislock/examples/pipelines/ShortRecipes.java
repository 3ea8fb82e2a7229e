package io.redislock.examples.pipelines;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.time.Duration;
import java.util.UUID;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The patterns that are too short for a class of their own. */
record ShortRecipes(ReactiveRedisLocks locks, Mono<?> work) {

    Mono<String> print() {
        // snippet: first-free
        LockOptions once = locks.defaults().noWait();

        Mono<String> printed = RedisLock.usingWhen(
                        Flux.just("printer:1", "printer:2", "printer:3")
                                .concatMap(key -> locks.acquire(key, once))
                                .next(),
                        lock -> printOn(lock.key()).thenReturn("printed on " + lock.key()))
                .defaultIfEmpty("all printers are busy");
        // end
        return printed;
    }

    // snippet: cooldown
    Mono<Boolean> remind(String user) { // false during the cooldown
        return Mono.defer(() -> locks.take("reminded:" + user, UUID.randomUUID().toString(), Duration.ofMinutes(1)))
                .flatMap(taken -> taken ? sendReminder(user).thenReturn(true) : Mono.just(false));
    }
    // end

    // snippet: across-requests
    Mono<String> startEditing(String id) { // empty if busy
        return Mono.fromSupplier(() -> UUID.randomUUID().toString())
                .filterWhen(owner -> locks.take("editing:" + id, owner, Duration.ofMinutes(5)));
    }

    Mono<Boolean> keepEditing(String id, String owner) { // false if the lock is gone
        return locks.extend("editing:" + id, owner, Duration.ofMinutes(5));
    }

    Mono<Boolean> stopEditing(String id, String owner) {
        return locks.release("editing:" + id, owner);
    }
    // end

    private Mono<?> printOn(String printer) {
        return work;
    }

    private Mono<?> sendReminder(String user) {
        return work;
    }
}
