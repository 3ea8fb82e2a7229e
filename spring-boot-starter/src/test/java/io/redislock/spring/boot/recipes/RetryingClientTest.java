package io.redislock.spring.boot.recipes;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.support.WebFluxApplication;
import io.redislock.test.InMemoryLocks;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.http.client.HttpComponentsClientHttpRequestFactory;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;
import reactor.core.publisher.Mono;

/** Apache HttpClient 5, which a {@code RestClient} picks from the class path, repeats a POST that gets a 503. */
@Tag("slow")
@Tag("versions")
class RetryingClientTest {

    private static final Checkout CHECKOUT = new Checkout();
    private static ConfigurableApplicationContext shop;

    @BeforeAll
    static void start() {
        shop = WebFluxApplication.start(beans -> beans.registerBean(Checkout.class, () -> CHECKOUT),
                "server.shutdown=immediate");
    }

    @AfterAll
    static void end() {
        shop.close();
    }

    @BeforeEach
    void forgetCharges() {
        CHECKOUT.charges.set(0);
    }

    @ParameterizedTest
    @ValueSource(strings = {"nested", "second", "handle"})
    void unavailableLockAfterTheChargeIsNotRepeated(String path) {
        assertThat(post("/" + path)).startsWith("500 without Retry-After").contains("\"workBegun\":true");
        assertThat(CHECKOUT.charges).hasValue(1);
    }

    @ParameterizedTest
    @ValueSource(strings = {"reserve", "cached"})
    void unavailableLockBeforeAnyWorkMayBeRepeated(String path) {
        assertThat(post("/" + path)).startsWith("503 with Retry-After").doesNotContain("workBegun");
    }

    @Test
    void busyLockAfterAnEarlierLockSaysThatWorkHasBegun() {
        assertThat(post("/busy")).startsWith("409 with Retry-After").contains("\"workBegun\":true");
    }

    private static String post(String path) {
        return RestClient.builder().requestFactory(new HttpComponentsClientHttpRequestFactory()).build().post()
                .uri("http://127.0.0.1:" + shop.getEnvironment().getProperty("local.server.port") + path)
                .exchange((request, response) -> response.getStatusCode().value()
                        + (response.getHeaders().getFirst("Retry-After") == null ? " without" : " with")
                        + " Retry-After: " + response.bodyTo(String.class));
    }

    @RestController
    static class Checkout {

        private final InMemoryLocks orders = new InMemoryLocks();
        private final InMemoryLocks stock = new InMemoryLocks();
        private final AtomicInteger charges = new AtomicInteger();
        private final Mono<Integer> charge = Mono.fromSupplier(charges::incrementAndGet);

        Checkout() {
            stock.makeUnavailable();
            orders.makeBusy("busy");
        }

        @PostMapping("/nested")
        Mono<String> nested() {
            return orders.withLock("order", lock -> charge.then(reserve()));
        }

        @PostMapping("/second")
        Mono<String> second() {
            return orders.withLock("order", lock -> charge).then(reserve());
        }

        @PostMapping("/handle")
        Mono<String> handle() {
            return orders.acquire("order").flatMap(lock -> charge.then(lock.release())).then(reserve());
        }

        @PostMapping("/cached")
        Mono<String> cached() {
            return orders.singleFlight("price", Mono.empty(), lock -> Mono.just(1)).then(reserve());
        }

        @PostMapping("/busy")
        Mono<String> busy() {
            return orders.withLock("order", lock -> charge)
                    .then(orders.withLock("busy", orders.defaults().noWait(), lock -> Mono.just("credited")));
        }

        @PostMapping("/reserve")
        Mono<String> reserve() {
            return stock.withLock("stock", lock -> Mono.just("reserved"));
        }
    }
}
