package io.redislock.spring.boot.advice;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.resilience4j.bulkhead.Bulkhead;
import io.github.resilience4j.circuitbreaker.CircuitBreaker;
import io.github.resilience4j.reactor.bulkhead.operator.BulkheadOperator;
import io.github.resilience4j.reactor.circuitbreaker.operator.CircuitBreakerOperator;
import io.redislock.reactor.RedisLock;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

class UsingWhenBehindResilience4jTest {

    @Test
    void resourceIsRenewed() {
        Duration work = Duration.ofMinutes(2);

        StepVerifier.withVirtualTime(() -> Mono.usingWhen(
                        new InMemoryLocks().acquire("key")
                                .transformDeferred(CircuitBreakerOperator.of(CircuitBreaker.ofDefaults("redis")))
                                .transformDeferred(BulkheadOperator.of(Bulkhead.ofDefaults("redis"))),
                        lock -> Mono.delay(work).map(end -> lock.isAcquired()), RedisLock::release))
                .thenAwait(work)
                .assertNext(held -> assertThat(held).isTrue())
                .expectComplete()
                .verify(Await.PATIENCE);
    }
}
