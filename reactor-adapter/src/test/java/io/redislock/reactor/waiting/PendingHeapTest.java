package io.redislock.reactor.waiting;

import io.lettuce.core.ClientOptions;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

/** The default {@code maxPending} protects the heap only while a pending call is smaller than its share of it. */
@Tag("slow")
class PendingHeapTest {

    private static final int CALLS = 50_000;
    private static final int SHARE_OF_A_CALL = 1536;

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    @Test
    void callsUpToTheDefaultLimitLeaveRoomInTheHeap() {
        assumeTrue(Runtime.getRuntime().maxMemory() < 30L << 30, "a larger heap has larger references");
        try (EmbeddedRedis redis = EmbeddedRedis.start()) {
            ReactiveRedisLocks locks = FIXTURE.locks(FIXTURE.client(redis.uri(), ClientOptions.create()),
                    builder -> builder.keyPrefix("").closeTimeout(Duration.ZERO));
            LockOptions patient = LockOptions.defaults().expiry(Duration.ofMinutes(5))
                    .commandTimeout(Duration.ofMinutes(5)).waitAtMost(Duration.ofMinutes(5));
            locks.query("connected").block(Await.PATIENCE);
            AtomicInteger ended = new AtomicInteger();
            redis.pause();
            long before = liveHeap();

            for (int call = 0; call < CALLS; call++) {
                locks.withLock("call:" + call, patient, lock -> Mono.just(1))
                        .subscribe(null, failure -> ended.incrementAndGet(), ended::incrementAndGet);
            }
            long perCall = (liveHeap() - before) / CALLS;

            assertThat(ended).hasValue(0);
            locks.close().block(Await.PATIENCE);
            assertThat(perCall).isLessThan(SHARE_OF_A_CALL * 85 / 100);
        }
    }

    private static long liveHeap() {
        System.gc();
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }
}
