package reports;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.URI;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody;
import reactor.core.publisher.Mono;

/** Spring MVC runs a {@code StreamingResponseBody} after its handler's result, and so after a {@code @Locked}. */
class StreamingBodyTest {

    @ParameterizedTest
    @ValueSource(classes = {Bare.class, InEntity.class})
    void lockedHandlerIsRefused(Class<?> controller) {
        assertThatThrownBy(() -> start(controller).close()).hasMessageContainingAll(
                controller.getSimpleName() + ".export", "StreamingResponseBody", "runWithLock", "\"late-body\"");
    }

    @Test
    void suppressionAllowsIt() {
        try (ConfigurableApplicationContext context = start(Allowed.class)) {
            assertThat(context.isRunning()).isTrue();
        }
    }

    @Test
    void recommendedFormWritesUnderTheLock() throws IOException {
        try (ConfigurableApplicationContext context = start(LockInBody.class);
                InputStream body = URI.create("http://127.0.0.1:"
                        + context.getEnvironment().getProperty("local.server.port") + "/export").toURL().openStream()) {
            assertThat(body).hasContent("locked: true");
        }
    }

    private static ConfigurableApplicationContext start(Class<?> controller) {
        return new SpringApplicationBuilder(Reports.class, controller)
                .run("--server.address=127.0.0.1", "--server.port=0");
    }

    @RestController
    static class Bare {

        @GetMapping("/export")
        @Locked("'export'")
        public Mono<StreamingResponseBody> export() {
            return Mono.just(OutputStream::flush);
        }
    }

    @RestController
    static class InEntity {

        @GetMapping("/export")
        @Locked("'export'")
        public Mono<ResponseEntity<StreamingResponseBody>> export() {
            return Mono.just(ResponseEntity.ok(OutputStream::flush));
        }
    }

    @RestController
    static class Allowed {

        @GetMapping("/export")
        @Locked(value = "'export'", suppressWarnings = "late-body")
        public Mono<StreamingResponseBody> export() {
            return Mono.just(OutputStream::flush);
        }
    }

    @RestController
    record LockInBody(ReactiveRedisLocks locks) {

        @GetMapping("/export")
        StreamingResponseBody export() {
            return output -> BlockingLocks.of(locks).runWithLock("export", lock -> write(output));
        }

        private void write(OutputStream output) throws IOException {
            output.write(("locked: " + locks.query("export").hasElement().block()).getBytes());
        }
    }
}
