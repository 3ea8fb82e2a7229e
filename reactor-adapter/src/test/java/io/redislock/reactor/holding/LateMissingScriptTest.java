package io.redislock.reactor.holding;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A call that has timed out sends nothing more, so it cannot supply a script that its late reply says is missing. */
@Tag("slow")
class LateMissingScriptTest {

    private static final Duration EXPIRY = Duration.ofSeconds(6);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    @Test
    void leaseIsRenewedByAServerThatLacksTheScriptAndAlwaysAnswersLate() {
        FaultProxy proxy = FIXTURE.proxy();
        ReactiveRedisLocks locks = FIXTURE.locks(FIXTURE.client(proxy.uri(), ClientOptions.create()),
                builder -> builder.closeTimeout(Duration.ZERO));
        RedisLock lock = LocksFixture.acquire(locks, FIXTURE.freshKey(), LockOptions.defaults().expiry(EXPIRY)
                .autoRenew(Duration.ofMinutes(1)).commandTimeout(Duration.ofMillis(100)));
        FIXTURE.redis().scriptFlush();

        proxy.delayReplies(Duration.ofMillis(200));

        long firstEnd = System.nanoTime() + EXPIRY.toNanos();
        Await.until("it is renewed or lost",
                () -> System.nanoTime() + lock.remaining().toNanos() - firstEnd > 0 || !lock.isAcquired());
        assertThat(lock.loss()).isEmpty();
    }
}
