package io.redislock.spring.boot;

import java.util.Comparator;
import java.util.List;

import io.redislock.LocalHold;
import io.redislock.LockInfo;
import io.redislock.reactor.LocksInUse;
import io.redislock.reactor.ReactiveRedisLocks;
import org.jspecify.annotations.Nullable;
import org.springframework.aot.hint.annotation.RegisterReflectionForBinding;
import org.springframework.boot.actuate.endpoint.annotation.Endpoint;
import org.springframework.boot.actuate.endpoint.annotation.ReadOperation;
import org.springframework.boot.actuate.endpoint.annotation.Selector;
import reactor.core.publisher.Mono;

/**
 * The Actuator endpoint {@code redislocks}: which locks this application holds and waits for. It never shows an owner
 * value, because that releases the lock.
 */
@Endpoint(id = "redislocks")
@RegisterReflectionForBinding(LocksInUse.class)
record RedisLocksEndpoint(ReactiveRedisLocks locks) {

    /**
     * A key in Redis, and what this application does with it.
     *
     * @param locked whether the key is locked, by whichever process
     * @param kind how it is held
     * @param holders its holders in all processes
     * @param held the lock that this application has; of several readers or permits, the one held longest
     * @param waiting the callers that wait for it here
     */
    record Key(boolean locked, LockInfo.Kind kind, List<LockInfo.Holder> holders, @Nullable LocalHold held,
            LocksInUse.@Nullable Waiting waiting) {
    }

    /**
     * @param key a query parameter, because Spring Security rejects some characters in a path. Spring Boot 3 knows an
     *         optional one only by Spring's own annotation.
     */
    @ReadOperation
    Mono<?> inUse(@org.springframework.lang.Nullable String key) {
        return key == null ? Mono.just(inUse()) : key(key);
    }

    LocksInUse inUse() {
        return locks.inUse();
    }

    @ReadOperation
    Mono<Key> key(@Selector(match = Selector.Match.ALL_REMAINING) String... path) {
        String key = String.join("/", path); // a key may have slashes
        return key.isEmpty() ? Mono.empty() : locks.inspect(key).map(info -> {
            LocksInUse here = inUse();
            return new Key(info.isHeld(), info.kind(), info.holders(),
                    here.held().stream().filter(held -> held.key().equals(key))
                            .max(Comparator.comparing(LocalHold::heldFor)).orElse(null),
                    here.waiting().stream().filter(waiting -> waiting.key().equals(key)).findAny().orElse(null));
        });
    }
}
