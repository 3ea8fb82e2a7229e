package io.redislock.reactor.waiting;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.MicrometerLockListener;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.ContextView;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

class LimitsTest {

    private final SimpleMeterRegistry meters = new SimpleMeterRegistry();
    private final VirtualLocks virtual = new VirtualLocks(new MicrometerLockListener(meters));
    private ReactiveRedisLocks locks = virtual.configured(builder -> builder.maxPending(1));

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

    @ParameterizedTest
    @CsvSource({"2, 1", "500, 1", "500, 2", "500, 20"})
    void busyKeysThatFillTheLimitLeaveRoomForOthers(int limit, int busyKeys) {
        ReactiveRedisLocks limited = limitedTo(limit);

        long admitted = pendingOf(i -> limited.withLock("busy" + i % busyKeys, lock -> Mono.never())) - busyKeys;

        assertThat(admitted).isBetween((long) limit, busyKeys <= 2 ? limit : limit * 3L / 2);
        assertThat(limited.withLock("other", lock -> Mono.just(1)).block()).isOne();
        assertThat(limited.take("other", "v", Await.PATIENCE).block()).isTrue();
    }

    @Test
    void runningWorkGetsThroughAtTheLimitWithinItsReserve() {
        Sinks.One<ContextView> running = Sinks.one();
        locks.withLock("outer", lock -> Mono.deferContextual(context -> {
            running.tryEmitValue(context);
            return Mono.never();
        })).onErrorComplete().subscribe();
        ContextView work = running.asMono().block();
        assertThat(pendingOf(i -> locks.acquire("outer"))).isOne();

        assertThat(locks.withLock("inner", lock -> Mono.just(1)).contextWrite(work).block()).isOne();
        assertThat(locks.take("inner", "v", Await.PATIENCE).contextWrite(work).block()).isTrue();
        assertThat(pendingOf(i -> locks.acquire("inner").contextWrite(work))).isEqualTo(64);
        assertThat(locks.query("inner").block()).isEqualTo("v");
    }

    @Test
    void callThatHoldsOneOfItsKeysIsNotRefusedTheNext() {
        ReactiveRedisLocks limited = limitedTo(4);
        RedisLock first = limited.acquire("a").block();
        RedisLock second = limited.acquire("b").block();
        CompletableFuture<Integer> both = limited.withLocks(List.of("a", "b"), all -> Mono.just(1)).toFuture();
        pendingOf(i -> limited.withLock("b", lock -> Mono.empty()));
        pendingOf(i -> limited.withLock("c", lock -> Mono.never()));

        first.release().then(second.release()).subscribe();
        virtual.pass(Duration.ofSeconds(1));

        assertThat(both).isCompletedWithValue(1);
    }

    private ReactiveRedisLocks limitedTo(int maxPending) {
        locks = virtual.configured(builder -> builder.maxPending(maxPending));
        return locks;
    }

    /** Makes more calls than any limit here allows, and counts those without an outcome. */
    private static long pendingOf(IntFunction<Mono<?>> call) {
        return IntStream.range(0, 1000).filter(i -> !call.apply(i).toFuture().isDone()).count();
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
