package io.redislock.examples.quickstart;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.RedisLockException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/** Runs the README's example of handles and retries. */
class HandlesUseTest {

    private final EmbeddedRedis redis = EmbeddedRedis.start();
    private final RedisClient client = RedisClient.create(redis.uri());
    private final ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);

    record Receipt(int order, String ownerDuringCharge) {
    }

    @AfterEach
    void close() {
        locks.close().block(Await.PATIENCE);
        client.close();
        redis.close();
    }

    @Test
    void singleAttemptsFindTheLockBusyAndTheBackoffOutlastsItsHolder() {
        int order = 7;
        // snippet: handles
        LockOptions once = locks.defaults().noWait();
        Mono<RedisLock> lockOrEmpty = locks.acquire("order:7", once); // empty if busy
        Mono<RedisLock> lockOrError = locks.acquireOrFail("order:7", once); // fails if busy

        Retry whileBusy = Retry.backoff(5, Duration.ofMillis(100)).jitter(0.5).filter(RedisLockException.busy())
                .onRetryExhaustedThrow((retry, last) -> last.failure());
        Mono<Receipt> receipt = RedisLock.usingWhen(lockOrError.retryWhen(whileBusy), lock -> charge(order));
        // end

        RedisLock holder = lockOrEmpty.block(Await.PATIENCE);
        assertThat(lockOrEmpty.blockOptional(Await.PATIENCE)).isEmpty();
        assertThatThrownBy(() -> lockOrError.block(Await.PATIENCE)).matches(RedisLockException.busy());
        assertThat(holder.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).isTrue();
        assertThat(holder.release().block(Await.PATIENCE)).isTrue();

        Receipt paid = locks.take("order:7", "another", Duration.ofMillis(300)).filter(taken -> taken)
                .flatMap(taken -> receipt).block(Await.PATIENCE);
        assertThat(paid.order()).isEqualTo(order);
        assertThat(paid.ownerDuringCharge()).isNotEqualTo("another");
        assertThat(locks.query("order:7").blockOptional(Await.PATIENCE)).isEmpty();
    }

    private Mono<Receipt> charge(int order) {
        return locks.query("order:" + order).single().map(owner -> new Receipt(order, owner));
    }
}
