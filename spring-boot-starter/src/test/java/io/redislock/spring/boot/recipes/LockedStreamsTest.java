package io.redislock.spring.boot.recipes;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.function.Function;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

/** What the manual says about a {@code Flux} under a lock. A stalled client is a subscriber that requests no more. */
class LockedStreamsTest {

    private final InMemoryLocks locks = new InMemoryLocks();

    static class Shows {

        // snippet: locked-stream
        @GetMapping(path = "/shows/{id}/events", produces = "text/event-stream")
        @Locked("'events:' + #id")
        Flux<String> events(@PathVariable String id) {
            return eventsOf(id).take(Duration.ofSeconds(20));
        }
        // end

        @Locked(value = "'export:' + #id", autoRenew = "1m")
        Flux<String> export(String id) {
            return eventsOf(id);
        }

        @Locked("'prices:' + #id")
        Flux<String> items(String id) {
            return Flux.just("stalls", "circle", "gallery");
        }

        @Locked("'prices:' + #id")
        Mono<String> reprice(String id, String item) {
            return Mono.just(item);
        }

        private static Flux<String> eventsOf(String id) {
            return Flux.just(id).repeat();
        }
    }

    @Test
    void stalledClientFreesTheKeyWhenItsStreamIsOver() {
        verify(shows -> withDemand(1, () -> shows.events("7"))
                .expectNext("7")
                .thenAwait(Duration.ofSeconds(19))
                .then(() -> assertThat(isHeld("events:7")).isTrue())
                .thenAwait(Duration.ofSeconds(1))
                .then(() -> assertThat(isHeld("events:7")).isFalse())
                .expectComplete());
    }

    @Test
    void cancellingFreesTheKeyAtOnce() {
        verify(shows -> withDemand(1, () -> shows.events("7").take(1))
                .expectNext("7")
                .then(() -> assertThat(isHeld("events:7")).isFalse())
                .expectComplete());
    }

    @Test
    void stalledDownloadFailsAtTheMaximumHoldAndFreesTheKey() {
        verify(shows -> withDemand(1, () -> shows.export("7"))
                .expectNext("7")
                .thenAwait(Duration.ofSeconds(59))
                .then(() -> assertThat(isHeld("export:7")).isTrue())
                .thenAwait(Duration.ofSeconds(2))
                .expectErrorSatisfies(failure -> {
                    assertThat(failure).isInstanceOf(LockLostException.class);
                    assertThat(isHeld("export:7")).isFalse();
                }));
    }

    @Test
    void callForEachElementWaitsForTheStreamsLock() {
        verify(shows -> withDemand(3, () -> shows.items("7").concatMap(item -> shows.reprice("7", item)))
                .thenAwait(Duration.ofSeconds(10))
                .expectError(LockNotAcquiredException.class));
    }

    @Test
    void collectingTheStreamFirstReleasesItsLock() {
        verify(shows -> withDemand(3, () -> shows.items("7").collectList().flatMapIterable(items -> items)
                        .concatMap(item -> shows.reprice("7", item)))
                .expectNext("stalls", "circle", "gallery")
                .expectComplete());
    }

    private void verify(Function<Shows, StepVerifier> scenario) {
        new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
                .withBean(InMemoryLocks.class, () -> locks)
                .withBean(Shows.class)
                .run(context -> scenario.apply(context.getBean(Shows.class)).verify(Await.PATIENCE));
    }

    private static StepVerifier.Step<String> withDemand(long elements, Supplier<Flux<String>> stream) {
        return StepVerifier.withVirtualTime(stream, elements);
    }

    private boolean isHeld(String key) {
        return locks.query(key).hasElement().toFuture().join();
    }
}
