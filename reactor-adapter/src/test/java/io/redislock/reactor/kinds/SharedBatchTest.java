package io.redislock.reactor.kinds;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Permits of one process share script calls on Redis. */
class SharedBatchTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn(
            "user untracked on >secret ~* &redislock:* +@all -client|tracking");

    private static final int LIMIT = 200;
    /** No retry comes in time, so only a wake-up can end a wait. */
    private static final LockOptions PERMIT = LocksFixture.PATIENT.retry(Long.MAX_VALUE, Duration.ofMinutes(5))
            .waitAtMost(Duration.ofMinutes(10)).permits(LIMIT);

    private final String key = FIXTURE.freshKey();

    @Test
    @Tag("slow")
    @Tag("versions")
    void renewalsShareCalls() {
        AtomicInteger renewals = new AtomicInteger();
        ReactiveRedisLocks locks = FIXTURE.locks(builder -> builder.listener(new LockListener() {
            @Override
            public void extended(String name, String extended) {
                renewals.incrementAndGet();
            }
        }));
        List<RedisLock> held = acquireAll(locks, PERMIT.expiry(Duration.ofSeconds(6)).autoRenew(Duration.ofHours(1)));
        FIXTURE.resetStats();

        Await.until("all are renewed", () -> renewals.get() >= LIMIT);

        assertThat(FIXTURE.calls("evalsha")).isLessThan(LIMIT / 4);
        assertThat(releaseAll(held).block(Await.PATIENCE)).isEqualTo(LIMIT);
        assertThat(FIXTURE.exists(key)).isFalse();
    }

    @Test
    void releasesThatShareACallWakeAWaiterWithoutTracking() {
        ReactiveRedisLocks holder = untracked();
        List<RedisLock> held = acquireAll(holder, PERMIT);
        CompletableFuture<RedisLock> waiter = untracked().acquire(key, PERMIT).toFuture();
        Await.until("it has subscribed", () -> FIXTURE.redis().pubsubChannels().contains("redislock:" + key));
        FIXTURE.resetStats();

        // Behind a command of the same connection, so that all are released in one turn of its event loop.
        Mono<Long> released = holder.take(FIXTURE.freshKey(), "value", Await.PATIENCE)
                .then(releaseAll(held.subList(0, 100)));

        assertThat(released.block(Await.PATIENCE)).isEqualTo(100);
        assertThat(waiter).succeedsWithin(Await.PATIENCE);
        assertThat(FIXTURE.calls("publish")).isBetween(1L, 50L);
        assertThat(releaseAll(held.subList(100, LIMIT)).block(Await.PATIENCE)).isEqualTo(LIMIT - 100);
        assertThat(waiter.join().release().block(Await.PATIENCE)).isTrue();
    }

    private static ReactiveRedisLocks untracked() {
        return FIXTURE.locks(FIXTURE.client(FIXTURE.server().uri().replace("://", "://untracked:secret@"),
                ClientOptions.create()), builder -> builder);
    }

    private List<RedisLock> acquireAll(ReactiveRedisLocks locks, LockOptions options) {
        return locks.acquire(key, options).repeat(LIMIT - 1).collectList().block(Await.PATIENCE);
    }

    private static Mono<Long> releaseAll(List<RedisLock> held) {
        return Flux.fromIterable(held).flatMap(RedisLock::release).filter(released -> released).count();
    }
}
