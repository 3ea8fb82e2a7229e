package io.redislock.test;

import java.time.Duration;

import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.reactor.RedisLock;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

import static org.assertj.core.api.Assertions.assertThat;

/** Locks that are made in real time, as a bean is, and used in virtual time too. */
class TimeTest {

    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final LockOptions AT_ONCE = LockOptions.defaults().noWait();

    private final InMemoryLocks locks = new InMemoryLocks();

    @Test
    void leaseIsRenewedInVirtualTime() {
        StepVerifier.withVirtualTime(() -> locks.withLock("key", lock -> Mono.delay(Duration.ofMinutes(50))
                        .then(Mono.fromSupplier(lock::state))))
                .thenAwait(Duration.ofMinutes(50))
                .expectNext(LockState.HELD)
                .verifyComplete();
    }

    @Test
    void leaseWithoutRenewalEndsInVirtualTime() {
        StepVerifier.withVirtualTime(() -> locks.acquire("key", locks.defaults().noRenewal()).flatMap(RedisLock::lost))
                .expectSubscription()
                .expectNoEvent(Duration.ofSeconds(29))
                .thenAwait(Duration.ofSeconds(1))
                .expectNextCount(1)
                .verifyComplete();
    }

    @Test
    void whatIsLockedInRealTimeIsLockedForItsRestInVirtualTime() {
        locks.take("key", "another process", MINUTE).block();

        StepVerifier.withVirtualTime(() -> locks.acquire("key", AT_ONCE.waitAtMost(MINUTE.multipliedBy(2)))
                        .flatMap(RedisLock::release))
                .expectSubscription()
                .expectNoEvent(Duration.ofSeconds(50))
                .thenAwait(MINUTE)
                .expectNext(true)
                .verifyComplete();
    }

    @Test
    void locksWorkInRealTimeAgainAfterVirtualTime() {
        leaseIsRenewedInVirtualTime();
        leaseIsRenewedInVirtualTime();
        locks.take("key", "another process", Duration.ofMillis(50)).block();

        assertThat(locks.withLock("key", lock -> Mono.just("done")).block(MINUTE)).isEqualTo("done");
    }
}
