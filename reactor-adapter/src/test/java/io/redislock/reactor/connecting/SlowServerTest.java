package io.redislock.reactor.connecting;

import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.StatusOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** A server that pauses, while calls keep arriving. */
class SlowServerTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onAServerOfItsOwn("lua-time-limit 10");

    private static final int CALLS = 3000;
    private static final int IN_FLIGHT_LIMIT = 512;

    private ReactiveRedisLocks locks;

    @BeforeEach
    void connect() {
        locks = REDIS.locks(builder -> builder);
        REDIS.loadScripts();
        REDIS.resetStats();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void callsThatTimeOutBehindTheInFlightLimitAreNeverSent() {
        REDIS.server().pause();
        List<LockUnavailableException> failures = Flux.range(0, CALLS)
                .flatMap(i -> locks.acquire(REDIS.freshKey(), LocksFixture.IMPATIENT).materialize(), CALLS)
                .map(signal -> (LockUnavailableException) signal.getThrowable()).collectList().block(Await.PATIENCE);

        resumeAndClose();

        assertThat(REDIS.calls("set")).isLessThanOrEqualTo(IN_FLIGHT_LIMIT);
        assertThat(failures.stream().filter(LockUnavailableException::outcomeUnknown).count())
                .isLessThanOrEqualTo(IN_FLIGHT_LIMIT);
    }

    @Test
    void callsThatAreCancelledBehindTheInFlightLimitAreNeverSent() {
        REDIS.server().pause();
        for (int i = 0; i < CALLS; i++) {
            locks.acquire(REDIS.freshKey()).subscribe().dispose();
            locks.take(REDIS.freshKey(), "v", Await.PATIENCE).subscribe().dispose();
        }

        resumeAndClose();

        assertThat(REDIS.calls("set")).isLessThanOrEqualTo(IN_FLIGHT_LIMIT);
    }

    @Test
    void holdersOvertakeAcquisitionsThatWait() {
        RedisLock held = locks.acquire(REDIS.freshKey()).block(Await.PATIENCE);
        AtomicInteger served = new AtomicInteger();
        REDIS.server().pause();
        CompletableFuture<Long> all = Flux.range(0, CALLS)
                .flatMap(i -> locks.withLock(REDIS.freshKey(), lock -> Mono.just(served.incrementAndGet())), CALLS)
                .count().toFuture();
        CompletableFuture<Integer> servedBefore = held.release().map(released -> served.get()).toFuture();

        REDIS.server().resume();

        assertThat(all).succeedsWithin(Await.PATIENCE).isEqualTo((long) CALLS);
        assertThat(servedBefore.join()).isLessThanOrEqualTo(IN_FLIGHT_LIMIT);
    }

    @Test
    @Tag("slow")
    void pauseShorterThanTheTimeoutFailsNoCall() {
        REDIS.redis().dispatch(CommandType.CLIENT, new StatusOutput<>(StringCodec.UTF8),
                new CommandArgs<>(StringCodec.UTF8).add("PAUSE").add(4500).add("WRITE"));

        assertThat(arriving(50)).succeedsWithin(Await.PATIENCE).isEqualTo(50L);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void longScriptFailsNoCall() {
        REDIS.reactiveRedis().eval("local t = redis.call('TIME')[1] + 2 while redis.call('TIME')[1] + 0 < t do end",
                ScriptOutputType.STATUS).subscribe();

        assertThat(arriving(10)).succeedsWithin(Await.PATIENCE).isEqualTo(10L);
    }

    private CompletableFuture<Long> arriving(int calls) {
        return Flux.interval(Duration.ofMillis(100)).take(calls, false)
                .flatMap(i -> locks.withLock(REDIS.freshKey(), lock -> Mono.just(i))).count().toFuture();
    }

    private void resumeAndClose() {
        REDIS.server().resume();
        LocksFixture.settle(locks, REDIS.freshKey());
        Await.until("no key is left", () -> REDIS.redis().dbsize() == 0);
        locks.close().block(Await.PATIENCE);
    }
}
