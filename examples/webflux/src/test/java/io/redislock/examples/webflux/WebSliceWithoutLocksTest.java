package io.redislock.examples.webflux;

import io.redislock.spring.boot.Locked;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.webflux.test.autoconfigure.WebFluxTest;
import org.springframework.test.context.ContextConfiguration;
import org.springframework.test.web.reactive.server.WebTestClient;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

/** A test slice starts with a locked controller and no locks. */
@WebFluxTest(controllers = WebSliceWithoutLocksTest.Report.class)
@ContextConfiguration(classes = WebSliceWithoutLocksTest.Report.class)
class WebSliceWithoutLocksTest {

    @Test
    void annotationHasNoEffect(@Autowired WebTestClient client) {
        client.mutate().responseTimeout(Duration.ofMinutes(1)).build()
                .post().uri("/report").exchange().expectBody(String.class).isEqualTo("done");
    }

    @RestController
    static class Report {

        @PostMapping("/report")
        @Locked("'report'")
        Mono<String> write() {
            return Mono.just("done");
        }
    }
}
