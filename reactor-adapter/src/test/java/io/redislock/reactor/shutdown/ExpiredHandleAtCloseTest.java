package io.redislock.reactor.shutdown;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class ExpiredHandleAtCloseTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onTheSharedServer();

    @Test
    void neitherClosingNorALaterReleaseWarnsOfAKeyThatHasExpired() {
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder);
        String key = REDIS.freshKey();
        RedisLock handle = LocksFixture.acquire(locks, key, LocksFixture.PATIENT.expiry(Duration.ofMillis(100)));
        Await.until("the key has expired", () -> !REDIS.exists(key));

        try (LoggedLines log = new LoggedLines()) {
            locks.close().block(Await.PATIENCE);
            assertThat(log.with("not confirmed")).as("after closing").isEmpty();

            assertThat(handle.release().block(Await.PATIENCE)).isFalse();
            assertThat(log.with("not confirmed")).as("after the release").isEmpty();
        }
    }
}
