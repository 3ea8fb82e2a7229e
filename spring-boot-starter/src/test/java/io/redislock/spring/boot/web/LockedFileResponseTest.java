package io.redislock.spring.boot.web;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.core.io.ByteArrayResource;
import org.springframework.core.io.ClassPathResource;
import org.springframework.core.io.FileSystemResource;
import org.springframework.core.io.Resource;
import org.springframework.core.io.UrlResource;
import org.springframework.core.io.support.ResourceRegion;
import org.springframework.http.ResponseEntity;
import org.springframework.web.reactive.function.server.ServerResponse;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** WebFlux reads a file that a handler returns only after the handler's lock is released. */
@ExtendWith(OutputCaptureExtension.class)
class LockedFileResponseTest {

    private final ApplicationContextRunner runner = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
            .withBean(InMemoryLocks.class, InMemoryLocks::new).withBean(Downloads.class);

    @Test
    void fileIsLoggedOnceForEachMethod(@TempDir Path folder, CapturedOutput log) {
        Path file = folder.resolve("report");
        download(new FileSystemResource(file), new FileSystemResource(file));

        assertThat(warnings(log)).allSatisfy(line -> assertThat(line).contains("file", "\"late-body\""))
                .map(line -> line.replaceFirst(".*Downloads\\.(\\w+): .*", "$1"))
                .containsExactly("bare", "entity", "region", "functional", "just");
    }

    @Test
    void fileUrlIsLoggedToo(@TempDir Path folder, CapturedOutput log) {
        download(UrlResource.from(folder.resolve("report").toUri()));

        assertThat(warnings(log)).hasSize(5);
    }

    @Test
    void contentThatCannotChangeIsNotLogged(CapturedOutput log) {
        download(new ByteArrayResource(new byte[1]), new ClassPathResource("logback-test.xml"));

        assertThat(warnings(log)).isEmpty();
    }

    private void download(Resource... contents) {
        runner.run(context -> {
            Downloads bean = context.getBean(Downloads.class);
            for (Resource content : contents) {
                assertThat(Flux.concat(bean.bare(content), bean.entity(content), bean.region(content),
                        bean.functional(content), bean.just(content), bean.intended(content), bean.failing())
                        .count().block(Await.PATIENCE)).isEqualTo(7);
            }
        });
    }

    private static List<String> warnings(CapturedOutput log) {
        return FlushedLog.read(log).lines().filter(line -> line.contains("@Locked on ")).toList();
    }

    static class Downloads {

        @Locked(value = "'report'", readLock = true)
        Mono<Resource> bare(Resource content) {
            return Mono.just(content);
        }

        @Locked(value = "'report'", readLock = true)
        Mono<ResponseEntity<Resource>> entity(Resource content) {
            return Mono.just(ResponseEntity.ok(content));
        }

        @Locked(value = "'report'", readLock = true)
        Flux<ResourceRegion> region(Resource content) {
            return Flux.just(new ResourceRegion(content, 0, 1));
        }

        @Locked("'report'")
        Mono<ServerResponse> functional(Resource content) {
            return ServerResponse.ok().bodyValue(content);
        }

        @Locked("'report'")
        Mono<ServerResponse> just(Resource content) {
            return ServerResponse.ok().body(Mono.just(content), Resource.class);
        }

        @Locked(value = "'report'", readLock = true, suppressWarnings = "late-body")
        Mono<Resource> intended(Resource content) {
            return Mono.just(content);
        }

        @Locked("'report'")
        Mono<ServerResponse> failing() {
            return ServerResponse.ok().body(Mono.error(new IllegalStateException("no report")), Resource.class);
        }
    }
}
