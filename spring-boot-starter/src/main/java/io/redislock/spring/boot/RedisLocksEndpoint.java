package io.redislock.spring.boot;

import java.util.Comparator;

import io.redislock.reactor.LocksInUse;
import io.redislock.reactor.ReactiveRedisLocks;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.actuate.endpoint.annotation.Endpoint;
import org.springframework.boot.actuate.endpoint.annotation.ReadOperation;
import org.springframework.boot.actuate.endpoint.annotation.Selector;
import reactor.core.publisher.Mono;

/**
 * The Actuator endpoint {@code redislocks}: which locks this application holds and waits for. It never shows an owner
 * value, because that releases the lock.
 */
@Endpoint(id = "redislocks")
final class RedisLocksEndpoint {

    /**
     * A key in Redis, and what this application does with it.
     *
     * @param locked whether the key is locked, by whichever process
     * @param held the lock that this application has; of several readers or permits, the one held longest
     * @param waiting the callers that wait for it here
     */
    record Key(boolean locked, LocksInUse.@Nullable Held held, LocksInUse.@Nullable Waiting waiting) {
    }

    private final ReactiveRedisLocks locks;

    RedisLocksEndpoint(ReactiveRedisLocks locks) {
        this.locks = locks;
    }

    @ReadOperation
    LocksInUse inUse() {
        return locks.inUse();
    }

    @ReadOperation
    Mono<Key> key(@Selector(match = Selector.Match.ALL_REMAINING) String... path) {
        String key = String.join("/", path); // a key may have slashes
        return key.isEmpty() ? Mono.empty() : locks.query(key).hasElement().map(locked -> {
            LocksInUse here = locks.inUse();
            return new Key(locked,
                    here.held().stream().filter(held -> held.key().equals(key))
                            .max(Comparator.comparing(LocksInUse.Held::heldFor)).orElse(null),
                    here.waiting().stream().filter(waiting -> waiting.key().equals(key)).findAny().orElse(null));
        });
    }
}
