package reports;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.test.InMemoryLocks;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.http.MediaType;
import org.springframework.test.web.servlet.request.MockMvcRequestBuilders;
import org.springframework.test.web.servlet.setup.MockMvcBuilders;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;

/** A servlet container notices that a client has left only when it writes, so nothing cancels a quiet stream. */
class QuietStreamTest {

    private final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final InMemoryLocks locks = new InMemoryLocks();

    @AfterEach
    void restoreRealTime() {
        locks.close().subscribe();
        VirtualTimeScheduler.reset();
    }

    @ParameterizedTest
    @CsvSource({"/events, false", "/lines, false", "/text, false", "/array, false", "/result-in-events, false",
            "/result, true", "/job, true"})
    void onlyAHandlersStreamUnderReactorsUsingWhenIsLimitedToAnHour(String path, boolean stillHeld) throws Exception {
        MockMvcBuilders.standaloneSetup(new Feeds(locks)).build().perform(MockMvcRequestBuilders.get(path));

        time.advanceTimeBy(Duration.ofHours(1));
        assertThat(locks.holds()).hasSize(1);
        time.advanceTimeBy(Duration.ofSeconds(35));

        assertThat(locks.query("feed").hasElement().block()).isEqualTo(stillHeld);
    }

    @RestController
    record Feeds(ReactiveRedisLocks locks) {

        @GetMapping(path = "/events", produces = MediaType.TEXT_EVENT_STREAM_VALUE)
        Flux<Long> events() {
            return Flux.usingWhen(locks.acquire("feed"), lock -> Flux.interval(Duration.ofDays(1)), RedisLock::release);
        }

        @GetMapping(path = "/lines", produces = MediaType.APPLICATION_NDJSON_VALUE)
        Flux<Long> lines() {
            return events();
        }

        @GetMapping(path = "/text", produces = MediaType.TEXT_PLAIN_VALUE)
        Flux<String> text() {
            return events().map(String::valueOf);
        }

        @GetMapping(path = "/array", produces = MediaType.APPLICATION_JSON_VALUE)
        Flux<Long> array() {
            return events();
        }

        @GetMapping(path = "/result-in-events", produces = MediaType.TEXT_EVENT_STREAM_VALUE)
        Flux<Long> resultInEvents() {
            return result().repeat();
        }

        @GetMapping("/result")
        Mono<Long> result() {
            return Mono.usingWhen(locks.acquire("feed"), lock -> Mono.delay(Duration.ofDays(1)), RedisLock::release);
        }

        @GetMapping("/job")
        void job() {
            events().subscribe();
        }
    }
}
