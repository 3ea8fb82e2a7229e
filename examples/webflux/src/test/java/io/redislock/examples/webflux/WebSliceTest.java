package io.redislock.examples.webflux;

import java.time.Duration;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Locked;
import io.redislock.test.InMemoryLocks;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.webflux.test.autoconfigure.WebFluxTest;
import org.springframework.context.annotation.Import;
import org.springframework.test.context.ContextConfiguration;
import org.springframework.test.web.reactive.server.WebTestClient;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

/** A test slice with in-memory locks responds as the full application does. */
@WebFluxTest(controllers = WebSliceTest.Stock.class)
@ContextConfiguration(classes = WebSliceTest.Stock.class)
@Import(LocksInMemory.class)
class WebSliceTest {

    @ParameterizedTest
    @ValueSource(strings = {"/annotated", "/programmatic", "/keys", "/read"})
    void busyLockIsAConflict(String path, @Autowired InMemoryLocks locks, @Autowired WebTestClient client) {
        WebTestClient patient = client.mutate().responseTimeout(Duration.ofMinutes(1)).build();
        locks.makeBusy("stock");
        patient.post().uri(path).exchange()
                .expectStatus().isEqualTo(409)
                .expectBody().jsonPath("$.type").isEqualTo("urn:redislock:busy");

        locks.makeFree("stock");
        patient.post().uri(path).exchange().expectStatus().isOk();
    }

    @Test
    void permitIsGranted(@Autowired WebTestClient client) {
        client.mutate().responseTimeout(Duration.ofMinutes(1)).build()
                .post().uri("/permit").exchange().expectBody(String.class).isEqualTo("export");
    }

    @RestController
    static class Stock {

        private final ReactiveRedisLocks locks;

        Stock(ReactiveRedisLocks locks) {
            this.locks = locks;
        }

        @PostMapping("/annotated")
        @Locked(value = "'stock'", waitAtMost = "0s")
        Mono<String> annotated() {
            return Mono.just("done");
        }

        @PostMapping("/keys")
        @Locked(keys = {"'cart'", "'stock'"}, waitAtMost = "0s")
        Mono<String> keys() {
            return locks.withLock("stock", locks.defaults().reentrant(), lock -> Mono.just("done"));
        }

        @PostMapping("/read")
        @Locked(value = "'stock'", readLock = true, waitAtMost = "0s")
        Mono<String> read() {
            return Mono.just("done");
        }

        @PostMapping("/permit")
        @Locked(value = "'export'", permits = 2)
        Mono<String> permit() {
            return RedisLock.current().map(RedisLock::key);
        }

        @PostMapping("/programmatic")
        Mono<String> programmatic() {
            return locks.withLock("stock", locks.defaults().noWait(), lock -> Mono.just("done"));
        }
    }
}
