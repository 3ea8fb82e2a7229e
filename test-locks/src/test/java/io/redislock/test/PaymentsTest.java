package io.redislock.test;

import java.time.Duration;

import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.reactor.ReactiveRedisLocks;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

/** The code on the page about tests. */
class PaymentsTest {

    // snippet: testing
    private final InMemoryLocks locks = new InMemoryLocks();
    private final Payments payments = new Payments(locks, orderId -> Mono.never()); // never completes

    @Test
    void paymentFailsWhileAnotherProcessHasTheOrder() {
        locks.makeBusy("order:7");

        StepVerifier.withVirtualTime(() -> payments.charge("7"))
                .thenAwait(Duration.ofSeconds(10)) // the default wait
                .verifyError(LockNotAcquiredException.class);
    }

    @Test
    void paymentIsCancelledWhenItsLockIsLost() {
        StepVerifier.withVirtualTime(() -> payments.charge("7"))
                .then(() -> locks.lose("order:7"))
                .verifyError(LockLostException.class);
    }
    // end

    private interface Bank {

        Mono<String> charge(String orderId);
    }

    private record Payments(ReactiveRedisLocks locks, Bank bank) {

        Mono<String> charge(String orderId) {
            return locks.withLock("order:" + orderId, lock -> bank.charge(orderId));
        }
    }
}
