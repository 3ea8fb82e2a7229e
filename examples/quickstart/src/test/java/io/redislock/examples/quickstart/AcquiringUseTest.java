package io.redislock.examples.quickstart;

import static io.redislock.RedisLockException.busy;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/** Runs the documentation's examples of acquiring without {@code withLock}. */
class AcquiringUseTest {

    private final EmbeddedRedis redis = EmbeddedRedis.start();
    private final RedisClient client = RedisClient.create(redis.uri());
    private final ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
    private final List<String> ownersDuringChecks = new CopyOnWriteArrayList<>();

    record Receipt(int order) {
    }

    static final class StockCheckException extends RuntimeException {

        private static final long serialVersionUID = 1L;
    }

    @AfterEach
    void close() {
        locks.close().block(Await.PATIENCE);
        client.close();
        redis.close();
    }

    @Test
    void theBackoffOutlastsAShortHolder() {
        int order = 7;
        Mono<Receipt> receipt = RedisLock.usingWhen(
                locks.acquireOrFail("order:7", locks.defaults().noWait())
                        .retryWhen(Retry.backoff(5, Duration.ofMillis(100)).jitter(0.5).filter(busy())
                                .onRetryExhaustedThrow((retry, last) -> last.failure())),
                lock -> charge(order));

        assertThat(locks.take("order:7", "another", Duration.ofMillis(300)).then(receipt).block(Await.PATIENCE))
                .isEqualTo(new Receipt(7));
        assertThat(locks.query("order:7").block(Await.PATIENCE)).isNull();
    }

    @Test
    void aRetryOutsideRepeatsTheFailedCheckUnderANewLock() {
        int order = 7;
        Mono<Receipt> receipt = RedisLock.usingWhen(
                        locks.acquireOrFail("order:7").delayUntil(lock -> checkStock(order)),
                        lock -> charge(order))
                .retryWhen(Retry.max(3).filter(StockCheckException.class::isInstance));

        assertThat(receipt.block(Await.PATIENCE)).isEqualTo(new Receipt(7));
        assertThat(ownersDuringChecks).hasSize(3).doesNotHaveDuplicates();
        assertThat(locks.query("order:7").block(Await.PATIENCE)).isNull();
    }

    @Test
    void aTakenKeyIsBusyUntilItIsReleased() {
        String owner = UUID.randomUUID().toString();
        // snippet: take-release
        Mono<Boolean> taken = locks.take("stock", owner, Duration.ofSeconds(30)); // false if busy
        Mono<Boolean> extended = locks.extend("stock", owner, Duration.ofMinutes(1)); // false if it is no longer yours
        Mono<String> holder = locks.query("stock"); // empty if free
        Mono<Boolean> released = locks.release("stock", owner);
        // end

        assertThat(taken.block(Await.PATIENCE)).isTrue();
        assertThatThrownBy(() -> locks.acquireOrFail("stock", locks.defaults().noWait()).block()).matches(busy());
        assertThat(extended.block(Await.PATIENCE)).isTrue();
        assertThat(holder.block(Await.PATIENCE)).isEqualTo(owner);
        assertThat(released.repeat(1).collectList().block(Await.PATIENCE)).containsExactly(true, false);
        assertThat(extended.block(Await.PATIENCE)).isFalse();
        assertThat(holder.block(Await.PATIENCE)).isNull();
    }

    /** Records the owner of the order's lock, and fails the first two times. */
    private Mono<Void> checkStock(int order) {
        return locks.query("order:" + order).single().doOnNext(ownersDuringChecks::add)
                .flatMap(owner -> ownersDuringChecks.size() < 3 ? Mono.error(new StockCheckException()) : Mono.empty());
    }

    private static Mono<Receipt> charge(int order) {
        return Mono.just(new Receipt(order));
    }
}
