package io.redislock.reactor.work;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

class DrainTest {

    private static final Duration DRAIN = Duration.ofMinutes(5);

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.configured(builder -> builder.drainTimeout(DRAIN));

    @AfterEach
    void close() {
        virtual.close();
    }

    /** Not on Redis, where a wake-up may put an attempt for the first waiter in flight at any moment. */
    @Test
    void firstWaiterHasAKnownOutcomeWhenClosedBetweenAttempts() {
        virtual.store.put("busy", "another", null);
        CompletableFuture<?> waiting = virtual.locks.acquire("busy").toFuture();

        virtual.locks.close().subscribe();

        assertThat(waiting).failsWithin(Duration.ZERO).withThrowableThat().havingCause()
                .withMessageContaining("closed").hasFieldOrPropertyWithValue("outcomeUnknown", false);
    }

    @Test
    void runningWorkFinishesAndGetsTheLocksItNeeds() {
        CompletableFuture<String> result = locks.withLock("a", a -> Mono.delay(Duration.ofMinutes(2))
                .then(locks.withLock("b", b -> Mono.just("done")))).toFuture();
        CompletableFuture<Void> closed = locks.close().toFuture();
        assertThat(closed).isNotDone();

        virtual.pass(Duration.ofMinutes(2));

        assertThat(result).isCompletedWithValue("done");
        assertThat(closed).isCompleted();
        assertThat(virtual.store.value("a")).isEmpty();
    }

    @Test
    void waitingAndNewCallsAreRefused() {
        RedisLock holder = locks.acquire("a").block();

        StepVerifier.create(locks.acquire("a")).then(locks.close()::subscribe)
                .verifyError(LockUnavailableException.class);
        StepVerifier.create(locks.acquire("b")).verifyError(LockUnavailableException.class);
        StepVerifier.create(locks.take("b", "v", DRAIN)).verifyError(LockUnavailableException.class);

        assertThat(holder.isAcquired()).isTrue();
        assertThat(holder.release().then(locks.close()).toFuture()).isCompleted();
    }

    @Test
    void workIsCancelledWhenTheTimeIsUp() {
        StepVerifier.create(locks.withLock("a", a -> Mono.never())).then(locks.close()::subscribe)
                .then(() -> virtual.pass(DRAIN))
                .verifyErrorMatches(error -> ((LockLostException) error).reason() == LockLoss.CLOSED);

        assertThat(virtual.store.value("a")).isEmpty();
    }

    @Test
    void negativeTimeoutIsRejected() {
        assertThatThrownBy(() -> virtual.configured(builder -> builder.drainTimeout(DRAIN.negated())))
                .isInstanceOf(IllegalArgumentException.class).hasMessageContaining("drainTimeout");
    }
}
