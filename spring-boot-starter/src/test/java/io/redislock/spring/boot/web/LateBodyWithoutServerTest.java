package io.redislock.spring.boot.web;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.internal.web.LockedRequest;
import io.redislock.spring.boot.internal.web.MockRequests;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.spring.boot.support.Refusal;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.nio.file.Path;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.mockito.AdditionalAnswers;
import org.mockito.Mockito;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.core.env.PropertySource;
import org.springframework.core.io.ByteArrayResource;
import org.springframework.core.io.FileSystemResource;
import org.springframework.core.io.Resource;
import org.springframework.http.ResponseEntity;
import org.springframework.test.web.reactive.server.WebTestClient;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Results that are read later, without a WebFlux server or without the usual locks. */
@ExtendWith(OutputCaptureExtension.class)
class LateBodyWithoutServerTest {

    private final ApplicationContextRunner runner = Contexts.runner().withPropertyValues("redislock.in-memory=true");
    private final ApplicationContextRunner servlet = runner.withInitializer(context -> context.getEnvironment()
            .getPropertySources().addLast(new PropertySource.StubPropertySource("servletContextInitParams")));

    @Test
    void nestedPublisherOutsideAHandlerIsRefusedUnlessItIsIntended() {
        runner.withBean(Service.class).run(context -> assertThat(Refusal.linesOf(context)).singleElement().asString()
                .contains("Service.rows: the publisher nested in its result"));
    }

    @Test
    void streamingHandlerOfAServletApplicationIsRefused() {
        servlet.withBean(Streaming.class).run(context -> assertThat(Refusal.linesOf(context)).singleElement()
                .asString().contains("Streaming.rows: the publisher nested in its result"));
    }

    @Test
    void downloadOfAServletApplicationSucceedsAndWarnsOnlyForAFile(@TempDir Path folder, CapturedOutput log) {
        servlet.withBean(Download.class).run(context -> {
            Download bean = context.getBean(Download.class);

            assertThat(bean.send(new ByteArrayResource(new byte[1])).block(Await.PATIENCE)).isNotNull();
            assertThat(FlushedLog.read(log)).doesNotContain("Download.send");
            assertThat(bean.send(new FileSystemResource(folder)).block(Await.PATIENCE)).isNotNull();
            assertThat(FlushedLog.read(log)).contains("Download.send: it returns a file", "late-body");
        });
    }

    @Test
    void declaredFileOfAServletApplicationIsRefused() {
        servlet.withBean(FileDownload.class).run(context -> assertThat(Refusal.linesOf(context)).singleElement()
                .asString().contains("FileDownload.send: it returns a file"));
    }

    @Test
    void handlerCanBeTestedWithoutAnApplication() {
        runner.withBean(Streaming.class).run(context -> {
            Streaming bean = context.getBean(Streaming.class);

            assertThat(bean.rows().flatMapMany(ResponseEntity::getBody).blockLast(Await.PATIENCE)).isEqualTo("b");
            WebTestClient.bindToController(bean).build().get().uri("/rows").exchange()
                    .expectBody(String.class).isEqualTo("ab");
        });
    }

    @Test
    void decoratorThatWrapsHandlesStillKeepsTheLock() {
        InMemoryLocks engine = new InMemoryLocks();
        ReactiveRedisLocks wrapping = Mockito.mock(ReactiveRedisLocks.class, Mockito.CALLS_REAL_METHODS);
        Mockito.doReturn(LockOptions.defaults()).when(wrapping).defaults();
        Mockito.doAnswer(call -> engine.acquireOrFail("tenant:" + call.getArgument(0), call.getArgument(1))
                        .map(lock -> Mockito.mock(RedisLock.class, AdditionalAnswers.delegatesTo(lock))))
                .when(wrapping).acquireOrFail(Mockito.anyString(), Mockito.any(LockOptions.class));
        LockedRequest request = MockRequests.post();

        respondWith(wrapping, request);

        assertThat(engine.holds()).singleElement().satisfies(hold -> assertThat(hold.key()).isEqualTo("tenant:rows"));
        request.locks().end().subscribe();
        Await.until("the lock is released", () -> engine.holds().isEmpty());
    }

    @Test
    void mockThatOnlyCallsTheWorkIsAccepted() {
        ReactiveRedisLocks mock = Mockito.mock(ReactiveRedisLocks.class);
        Mockito.doReturn(LockOptions.defaults()).when(mock).defaults();
        Mockito.doAnswer(call -> call.<Function<RedisLock, ?>>getArgument(2).apply(Mockito.mock(RedisLock.class)))
                .when(mock).withLock(Mockito.anyString(), Mockito.any(LockOptions.class), Mockito.any());

        respondWith(mock, MockRequests.post());
    }

    private static void respondWith(ReactiveRedisLocks locks, LockedRequest request) {
        new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
                .withBean(ReactiveRedisLocks.class, () -> locks, bean -> bean.setDestroyMethodName(""))
                .withBean(Streaming.class).run(context -> assertThat(context.getBean(Streaming.class).rows()
                        .contextWrite(MockRequests.contextOf(request))
                        .block(Await.PATIENCE)).isNotNull());
    }

    static class Service {

        @Locked("'rows'")
        Mono<Flux<String>> rows() {
            return Mono.just(Flux.just("a", "b"));
        }

        @Locked(value = "'rows'", suppressWarnings = "late-body")
        Mono<Flux<String>> intended() {
            return Mono.just(Flux.just("a", "b"));
        }
    }

    @RestController
    static class Streaming {

        @GetMapping("/rows")
        @Locked("'rows'")
        Mono<ResponseEntity<Flux<String>>> rows() {
            return Mono.just(ResponseEntity.ok(Flux.just("a", "b")));
        }
    }

    static class FileDownload {

        @Locked("'report'")
        Mono<ResponseEntity<FileSystemResource>> send() {
            return Mono.empty();
        }
    }

    static class Download {

        @Locked("'report'")
        Mono<ResponseEntity<Resource>> send(Resource content) {
            return Mono.just(ResponseEntity.ok(content));
        }
    }
}
