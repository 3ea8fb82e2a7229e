package io.redislock.reactor.waiting;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.MicrometerLockListener;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.test.internal.InMemoryLockStore.Fault;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

class LimitsTest {

    private final SimpleMeterRegistry meters = new SimpleMeterRegistry();
    private final VirtualLocks virtual = new VirtualLocks(new MicrometerLockListener(meters));
    private final ReactiveRedisLocks locks = virtual.configured(builder -> builder.maxPending(1));

    @AfterEach
    void close() {
        locks.close().subscribe();
        virtual.close();
    }

    @Test
    void callsBeyondTheLimitAreRefusedButHoldersAreNot() {
        RedisLock holder = locks.acquire("k").block();
        CompletableFuture<RedisLock> waiter = locks.acquire("k").toFuture();

        for (Mono<?> call : List.of(locks.acquire("b"), locks.take("b", "v", Await.PATIENCE))) {
            assertThatThrownBy(call::block).isInstanceOf(LockUnavailableException.class)
                    .hasMessageContaining("maxPending is 1");
        }

        assertThat(meters.get("redislock.refusals").counter().count()).isEqualTo(2);
        assertThat(locks.query("k").block()).as("as a health check does").isNotNull();
        assertThat(holder.extend(Await.PATIENCE).block()).isTrue();
        assertThat(holder.release().block()).isTrue();
        assertThat(waiter).isCompleted();
    }

    @Test
    void everyOutcomeFreesItsPlace() {
        locks.acquire("k").block();
        locks.acquire("k").subscribe().dispose();
        locks.acquire("k", locks.defaults().noWait()).block();
        virtual.store.faults(Fault.REFUSED, Fault.REFUSED);
        locks.acquire("b").onErrorComplete().block();
        locks.query("b").onErrorComplete().block();

        assertThat(locks.query("b").then(locks.take("b", "v", Await.PATIENCE)).block()).isTrue();
        assertThat(meters.get("redislock.refusals").counter().count()).isZero();
    }

    @Test
    void badSizesAreRejected() {
        String huge = "x".repeat((32 << 20) + 1);

        assertThatThrownBy(() -> locks.take("k", huge, Await.PATIENCE))
                .isInstanceOf(IllegalArgumentException.class).hasMessageContaining("at most 33554432");
        assertThatThrownBy(() -> virtual.configured(builder -> builder.maxPending(0)))
                .isInstanceOf(IllegalArgumentException.class).hasMessageContaining("maxPending");
    }

    @Test
    void releaseIsNotSentAgainBehindItsFirstCopy() {
        RedisLock holder = locks.acquire("k").block();
        virtual.store.faults(Fault.LATE);

        holder.release().subscribe();
        virtual.pass(Duration.ofSeconds(10));
        virtual.store.runLate();
        virtual.pass(Duration.ofSeconds(10));

        assertThat(virtual.store.releases()).isOne();
    }

    @Test
    void lateAcquisitionIsReleasedOnce() {
        virtual.store.faults(Fault.LATE);

        locks.acquire("k").onErrorComplete().subscribe();
        virtual.pass(Duration.ofSeconds(10));
        virtual.store.runLate();
        virtual.pass(Duration.ofSeconds(10));

        assertThat(virtual.store.releases()).isOne();
    }
}
