package io.redislock.reactor;

import io.redislock.LockLoss;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.reactor.support.VirtualLocks;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** The default bodies that keep implementations of an earlier release working, and the shorthands. */
class ReleasedApiTest {

    @Test
    void lossIsWhatLostReplays() {
        assertThat(answering(RedisLock.class, Mono.just(LockLoss.DELETED)).loss()).contains(LockLoss.DELETED);
        assertThat(answering(RedisLock.class, Mono.never()).loss()).isEmpty();
    }

    @Test
    void locksHaveTheDefaultsOfTheLibraryAndShowNothing() {
        ReactiveRedisLocks locks = answering(ReactiveRedisLocks.class, null);

        assertThat(locks.defaults()).isEqualTo(LockOptions.defaults());
        assertThat(locks.inUse().held()).isEmpty();
    }

    @Test
    void busyErrorNeedsNoLocalHolder() {
        assertThat(new LockNotAcquiredException("k", 1, Duration.ZERO, null).heldHereFor()).isEmpty();
    }

    @Test
    void acquireWithAnExpiryRetriesThreeTimesFrom200Millis() {
        try (VirtualLocks virtual = new VirtualLocks()) {
            ReactiveRedisLocks locks = virtual.locksWith(LockOptions.defaults().jitter(0));
            Duration expiry = Duration.ofMinutes(2);
            assertThat(locks.acquire("k", expiry).block().remaining()).isGreaterThan(Duration.ofMinutes(1));
            CompletableFuture<RedisLock> second = locks.acquire("k", expiry).toFuture();

            virtual.pass(Duration.ofMillis(200 + 400 + 800 - 1));
            assertThat(second).isNotDone();
            virtual.pass(Duration.ofMillis(1));
            assertThat(second).isCompletedWithValue(null);
        }
    }

    private static <T> T answering(Class<T> type, Object answer) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (proxy, method, args) ->
                method.isDefault() ? InvocationHandler.invokeDefault(proxy, method, args) : answer));
    }
}
