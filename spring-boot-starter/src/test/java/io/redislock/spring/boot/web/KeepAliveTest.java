package io.redislock.spring.boot.web;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.support.WebFluxApplication;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.io.FileSystemResource;
import org.springframework.core.io.Resource;
import org.springframework.core.io.buffer.DataBuffer;
import org.springframework.http.server.reactive.ServerHttpResponse;
import org.springframework.web.reactive.function.BodyInserters;
import org.springframework.web.reactive.function.server.RouterFunction;
import org.springframework.web.reactive.function.server.RouterFunctions;
import org.springframework.web.reactive.function.server.ServerRequest;
import org.springframework.web.reactive.function.server.ServerResponse;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebFilter;
import org.springframework.web.server.WebFilterChain;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * A client sends its next request as soon as it has a body of known length. If the response is still open then, Reactor
 * Netty takes that request for a pipelined one, and some versions never read the one after it.
 */
@Tag("slow")
@Tag("versions")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class KeepAliveTest {

    private static final String CONTENT = "content";

    private final FaultProxy redis = FaultProxy.to(RedisServer.shared());
    private final Map<String, CompletableFuture<Boolean>> heldAfterChain = new ConcurrentHashMap<>();
    private final ConfigurableApplicationContext application = WebFluxApplication.start(beans -> {
        beans.registerBean(Downloads.class);
        beans.registerBean(RouterFunction.class, () -> RouterFunctions.route(request -> true, this::answer));
        beans.registerBean(WebFilter.class, () -> this::filter);
    }, "server.shutdown=immediate", "spring.data.redis.url=" + redis.uri(), "redislock.key-prefix=keep-alive:");
    private final ReactiveRedisLocks locks = application.getBean(ReactiveRedisLocks.class);
    private final Downloads downloads = application.getBean(Downloads.class);
    private Path file;

    @BeforeAll
    void prepare(@TempDir Path folder) throws IOException {
        file = Files.writeString(folder.resolve("file"), CONTENT);
        redis.delayReplies(Duration.ofMillis(100)); // The client is faster than each release.
    }

    @AfterAll
    void close() {
        application.close();
        redis.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"service-file", "handler-file", "handler-stream", "work-stream", "work-write",
        "work-write-nothing", "filter"})
    void connectionGoesOnAfterALockedDownload(String form) throws IOException {
        String key = UUID.randomUUID().toString();
        heldAfterChain.put(key, new CompletableFuture<>());
        try (Socket client = new Socket("127.0.0.1",
                application.getEnvironment().getRequiredProperty("local.server.port", Integer.class))) {
            client.setSoTimeout((int) Await.PATIENCE.toMillis());

            get(client, "/" + form + "?key=" + key, form.endsWith("nothing") ? "" : CONTENT);
            get(client, "/cheap", "pong");
            get(client, "/cheap", "pong");
        }

        assertThat(heldAfterChain.get(key)).succeedsWithin(Await.PATIENCE).isEqualTo(false);
    }

    private Mono<Void> filter(ServerWebExchange exchange, WebFilterChain chain) {
        String key = exchange.getRequest().getQueryParams().getFirst("key");
        if (key == null) {
            return chain.filter(exchange);
        }
        return (exchange.getRequest().getPath().value().equals("/filter")
                ? locks.withLock(key, lock -> chain.filter(exchange)) : chain.filter(exchange))
                .then(locks.query(key).hasElement()).doOnNext(heldAfterChain.get(key)::complete).then();
    }

    private Mono<ServerResponse> answer(ServerRequest request) {
        String key = request.queryParam("key").orElse("");
        ServerHttpResponse response = request.exchange().getResponse();
        Flux<DataBuffer> buffers = Flux.just("con", "tent").map(part -> response.bufferFactory().wrap(bytes(part)));
        ServerResponse.BodyBuilder sized = ServerResponse.ok().contentLength(CONTENT.length());
        return switch (request.path()) {
            case "/service-file" -> downloads.file(key, file).flatMap(ServerResponse.ok()::bodyValue);
            case "/handler-file" -> downloads.respond(key, ServerResponse.ok().bodyValue(new FileSystemResource(file)));
            case "/handler-stream" -> downloads.respond(key, sized.body(BodyInserters.fromDataBuffers(buffers)));
            case "/work-stream" -> sized.body(BodyInserters.fromDataBuffers(locks.withLockMany(key, lock -> buffers)));
            case "/work-write" -> sized.body((out, context) -> locks.withLock(key, lock -> out.writeWith(buffers)));
            case "/work-write-nothing" -> ServerResponse.ok().contentLength(0)
                    .body((out, context) -> locks.withLock(key, lock -> out.writeWith(Flux.empty())));
            case "/filter" -> ServerResponse.ok().bodyValue(new FileSystemResource(file));
            default -> ServerResponse.ok().bodyValue("pong");
        };
    }

    private static void get(Socket client, String target, String body) throws IOException {
        client.getOutputStream().write(bytes("GET " + target + " HTTP/1.1\r\nHost: test\r\n\r\n"));
        StringBuilder response = new StringBuilder();
        while (!response.toString().endsWith("\r\n\r\n" + body)) {
            int next = client.getInputStream().read();
            assertThat(next).as("the byte after %s", response).isNotNegative();
            response.append((char) next);
        }
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.US_ASCII);
    }

    static class Downloads {

        @Locked("#a0")
        public Mono<Resource> file(String key, Path file) {
            return Mono.just(new FileSystemResource(file));
        }

        @Locked("#a0")
        public Mono<ServerResponse> respond(String key, Mono<ServerResponse> response) {
            return response;
        }
    }
}
