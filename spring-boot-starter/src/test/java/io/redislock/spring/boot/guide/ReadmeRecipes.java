package io.redislock.spring.boot.guide;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.RedisLockException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Locked;
import io.redislock.testsupport.Step;
import java.time.Duration;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/** The README's code in Java, with a step as the charge. */
final class ReadmeRecipes {

    private final int order = 7;
    private final Step step;

    ReadmeRecipes(Step step) {
        this.step = step;
    }

    Standalone first(String redisUri) {
        // snippet: readme-first
        RedisClient client = RedisClient.create(redisUri); // redis://localhost:6379
        ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).keyPrefix("lock:").build();

        Mono<Receipt> receipt = locks.withLock("order:123", lock -> charge(order));
        // end
        return new Standalone(client, locks, receipt);
    }

    Handles handles(ReactiveRedisLocks locks) {
        // snippet: readme-handles
        LockOptions once = locks.defaults().noWait();
        Mono<RedisLock> lockOrEmpty = locks.acquire("order:7", once); // empty if busy
        Mono<RedisLock> lockOrError = locks.acquireOrFail("order:7", once); // fails if busy

        Retry whileBusy = Retry.backoff(5, Duration.ofMillis(100)).jitter(0.5).filter(RedisLockException.busy())
                .onRetryExhaustedThrow((retry, last) -> last.failure());
        Mono<Receipt> receipt = RedisLock.usingWhen(lockOrError.retryWhen(whileBusy), lock -> charge(order));
        // end
        return new Handles(lockOrEmpty, receipt);
    }

    private Mono<Receipt> charge(int id) {
        return step.run().thenReturn(new Receipt(id));
    }

    record Receipt(int order) {
    }

    record Standalone(RedisClient client, ReactiveRedisLocks locks, Mono<Receipt> receipt) {
    }

    record Handles(Mono<RedisLock> lockOrEmpty, Mono<Receipt> receipt) {
    }

    interface Bank {
        Mono<String> charge(String orderId);
    }

    @RestController
    static class Charges {

        private final Bank bank;

        Charges(Bank bank) {
            this.bank = bank;
        }

        // snippet: readme-locked
        @PostMapping("/orders/{orderId}/charge")
        @Locked("'order:' + #orderId")
        Mono<String> charge(@PathVariable String orderId) {
            return bank.charge(orderId);
        }
        // end
    }
}
