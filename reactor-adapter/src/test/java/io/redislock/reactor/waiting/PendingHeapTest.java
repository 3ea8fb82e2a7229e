package io.redislock.reactor.waiting;

import io.lettuce.core.ClientOptions;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.ProcessUsage;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** The default {@code maxPending} protects the heap only while a pending call is smaller than its share of it. */
@Tag("slow")
class PendingHeapTest {

    private static final int CALLS = 50_000;
    private static final int HEAP_BYTES_PER_CALL = 1536;
    private static final LockOptions PATIENT = LockOptions.defaults().expiry(Duration.ofMinutes(5))
            .commandTimeout(Duration.ofMinutes(5)).waitAtMost(Duration.ofMinutes(5));

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    @Test
    void callsUpToTheDefaultLimitLeaveRoomInTheHeap() {
        assertThat(heapPerCall((locks, call) -> locks.withLock("call:" + call, PATIENT, lock -> Mono.just(1))))
                .isLessThan(HEAP_BYTES_PER_CALL * 85 / 100);
    }

    @Test
    void joinersOfAFlightUpToTheDefaultLimitLeaveRoomInTheHeap() {
        assertThat(heapPerCall((locks, call) -> locks.singleFlight("hot", PATIENT, Mono.empty(), lock -> Mono.just(1))))
                .isLessThan(HEAP_BYTES_PER_CALL * 3 / 2 * 85 / 100);
    }

    private static long heapPerCall(BiFunction<ReactiveRedisLocks, Integer, Mono<Integer>> calls) {
        try (EmbeddedRedis redis = EmbeddedRedis.start()) {
            ReactiveRedisLocks locks = FIXTURE.locks(FIXTURE.client(redis.uri(), ClientOptions.create()),
                    builder -> builder.keyPrefix("").closeTimeout(Duration.ZERO));
            locks.query("connected").block(Await.PATIENCE);
            AtomicInteger ended = new AtomicInteger();
            redis.pause();
            long before = ProcessUsage.usedHeap();

            for (int call = 0; call < CALLS; call++) {
                calls.apply(locks, call).subscribe(null, failure -> ended.incrementAndGet(), ended::incrementAndGet);
            }
            long perCall = (ProcessUsage.usedHeap() - before) / CALLS;

            assertThat(ended).hasValue(0);
            locks.close().block(Await.PATIENCE);
            return perCall;
        }
    }
}
