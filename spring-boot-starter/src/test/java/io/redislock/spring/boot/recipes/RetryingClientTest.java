package io.redislock.spring.boot.recipes;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.RedisLockException;
import io.redislock.spring.boot.support.WebFluxApplication;
import io.redislock.test.InMemoryLocks;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.http.HttpStatus;
import org.springframework.http.ProblemDetail;
import org.springframework.http.client.HttpComponentsClientHttpRequestFactory;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.bind.annotation.RestControllerAdvice;
import org.springframework.web.client.RestClient;
import reactor.core.publisher.Mono;

/** Apache HttpClient 5, which a {@code RestClient} picks from the class path, repeats a POST that gets a 503. */
@Tag("slow")
class RetryingClientTest {

    private final AtomicInteger charges = new AtomicInteger();

    @Test
    void withoutTheAdviceTheCardIsChargedTwice() {
        try (ConfigurableApplicationContext shop = start(false)) {
            assertThat(post(shop, "/checkout")).isEqualTo(503);
        }

        assertThat(charges).hasValue(2);
    }

    @Test
    void withTheAdviceOnlyWorkThatNeverBeganIsRepeated() {
        try (ConfigurableApplicationContext shop = start(true)) {
            assertThat(post(shop, "/checkout")).isEqualTo(500);
            assertThat(post(shop, "/reserve")).isEqualTo(503);
        }

        assertThat(charges).hasValue(1);
    }

    private ConfigurableApplicationContext start(boolean advised) {
        return WebFluxApplication.start(beans -> {
            beans.registerBean(Checkout.class, () -> new Checkout(charges));
            if (advised) {
                beans.registerBean(Advice.class, Advice::new);
            }
        }, "server.shutdown=immediate");
    }

    private static int post(ConfigurableApplicationContext shop, String path) {
        return RestClient.builder().requestFactory(new HttpComponentsClientHttpRequestFactory()).build().post()
                .uri("http://127.0.0.1:" + shop.getEnvironment().getProperty("local.server.port") + path)
                .exchange((request, response) -> response.getStatusCode().value());
    }

    @RestController
    static class Checkout {

        private final InMemoryLocks orders = new InMemoryLocks();
        private final InMemoryLocks stock = new InMemoryLocks();
        private final AtomicInteger charges;

        Checkout(AtomicInteger charges) {
            this.charges = charges;
            stock.makeUnavailable();
        }

        @PostMapping("/checkout")
        Mono<String> checkout() {
            return orders.withLock("order", lock -> Mono.fromRunnable(charges::incrementAndGet).then(reserve()));
        }

        @PostMapping("/reserve")
        Mono<String> reserve() {
            return stock.withLock("stock", lock -> Mono.just("reserved"));
        }
    }

    @RestControllerAdvice
    static class Advice {

        private final Logger log = LoggerFactory.getLogger(Advice.class);

        // snippet: no-retry-after-work
        @ExceptionHandler
        Mono<ProblemDetail> forbidRetryAfterWork(RedisLockException failure) {
            if (busy().or(unavailable()).test(failure)) {
                return Mono.error(failure);
            }
            log.error("A lock failed, and the work may have run", failure);
            return Mono.just(ProblemDetail.forStatusAndDetail(HttpStatus.INTERNAL_SERVER_ERROR, "It may have run."));
        }
        // end
    }
}
