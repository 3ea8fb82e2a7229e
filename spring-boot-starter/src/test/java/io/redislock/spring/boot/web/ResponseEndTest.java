package io.redislock.spring.boot.web;

import static org.assertj.core.api.Assertions.assertThat;

import io.netty.channel.Channel;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.support.WebFluxApplication;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.net.Socket;
import java.net.URI;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.io.FileSystemResource;
import org.springframework.core.io.Resource;
import org.springframework.http.server.reactive.ServerHttpResponseDecorator;
import org.springframework.web.reactive.function.BodyInserters;
import org.springframework.web.reactive.function.server.RouterFunction;
import org.springframework.web.reactive.function.server.RouterFunctions;
import org.springframework.web.reactive.function.server.ServerRequest;
import org.springframework.web.reactive.function.server.ServerResponse;
import org.springframework.web.server.WebFilter;
import org.springframework.web.server.session.DefaultWebSessionManager;
import org.springframework.web.server.session.WebSessionManager;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.SignalType;
import reactor.netty.Connection;

/** How a response and its keys end on Reactor Netty, whatever the client does. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class ResponseEndTest {

    private final Map<String, Function<ServerRequest, Mono<ServerResponse>>> answers = new ConcurrentHashMap<>();
    private final Map<String, SignalType> filterSignals = new ConcurrentHashMap<>();
    private final Set<String> saved = ConcurrentHashMap.newKeySet();
    private final ConfigurableApplicationContext application = WebFluxApplication.start(beans -> {
        beans.registerBean(Methods.class);
        beans.registerBean(RouterFunction.class, () -> RouterFunctions.route(request -> true,
                request -> answers.get(request.path().substring(1)).apply(request)));
        beans.registerBean(WebFilter.class, () -> (exchange, chain) -> chain.filter(exchange)
                .doFinally(end -> filterSignals.put(exchange.getRequest().getPath().value().substring(1), end)));
        beans.registerBean("webSessionManager", WebSessionManager.class, this::slowSessions);
    }, "server.shutdown=immediate");
    private final ReactiveRedisLocks locks = application.getBean(ReactiveRedisLocks.class);
    private final Methods methods = application.getBean(Methods.class);
    private String id;
    private Path file;

    @BeforeEach
    void prepare(@TempDir Path folder) throws IOException {
        id = UUID.randomUUID().toString();
        file = Files.writeString(folder.resolve("file"), "content");
    }

    @AfterEach
    void leavesNoLock() {
        Await.until("no lock is held", () -> locks.holds().isEmpty());
    }

    @AfterAll
    void close() {
        application.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"stream", "handler's file", "service's file", "upload"})
    @Tag("slow")
    void clientThatStallsIsCutOffAtTheMaximumHold(String body) throws IOException {
        try (RandomAccessFile large = new RandomAccessFile(file.toFile(), "rw")) {
            large.setLength(200_000_000);
        }
        answers.put(id, request -> switch (body) {
            case "stream" -> methods.brief(id, ok().body(Flux.just("x".repeat(100_000)).repeat(), String.class));
            case "upload" -> methods.brief(id, ok().body(request.bodyToMono(String.class), String.class));
            case "handler's file" -> methods.brief(id, ok().bodyValue(new FileSystemResource(file)));
            default -> methods.briefFile(id, file).flatMap(ok()::bodyValue);
        });

        try (Socket client = connect("Content-Length: " + (body.equals("upload") ? 10 : 0))) {
            Await.until("the response is aborted", () -> filterSignals.get(id) == SignalType.CANCEL);
            Await.until("the key is free", () -> locks.query(id).block(Await.PATIENCE) == null);
            assertThat(client.isClosed()).isFalse();
        }
    }

    @Test
    @Tag("slow")
    void fileThatWasOnlyReadIsGivenUpAtTheMaximumHold() throws IOException {
        Mono<Boolean> whenFree = Mono.delay(Duration.ofMillis(20)).then(locks.query(id).hasElement()).repeat()
                .any(held -> !held);
        answers.put(id, request -> methods.briefFile(id, file).then(whenFree).then(ok().bodyValue("went on")));

        assertThat(get()).isEqualTo("went on");
    }

    @Test
    void fileDoesNotBlockACallOfItsRequestThatIsAlreadyWaiting() throws IOException {
        answers.put(id, request -> Flux.range(0, 3)
                .flatMap(n -> methods.file(id, file, Mono.delay(Duration.ofMillis(20))))
                .last().flatMap(ok()::bodyValue));

        assertThat(get()).isEqualTo("content");
    }

    @Test
    void fileIsKeptOnceNoCallOfItsRequestWaits() throws IOException {
        Mono<?> waiting = locks.take(id, "rival", Duration.ofMillis(50)).then(methods.file(id, file, Mono.empty()));
        answers.put(id, request -> waiting.then(ok().body(locks.query(id).map(owner -> "held"), String.class)));

        assertThat(get()).isEqualTo("held");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("versions")
    void sessionIsSavedAfterADisconnect(boolean loadedAfterwards) throws IOException {
        CompletableFuture<Void> begun = new CompletableFuture<>();
        answers.put(id, request -> (loadedAfterwards ? Mono.empty() : request.session()).then(locks.withLock(id, lock ->
                whenClientHasLeft(request).doOnSubscribe(subscription -> begun.complete(null)).then(request.session())
                        .doOnNext(session -> session.getAttributes().put("token", id)))).then(ok().bodyValue("done")));

        Socket client = connect("Content-Length: 0");
        try (client) {
            assertThat(begun).succeedsWithin(Await.PATIENCE);
        }

        Await.until("the request has ended", () -> filterSignals.containsKey(id));
        assertThat(saved).contains(id);
        assertThat(filterSignals.get(id)).isNotEqualTo(SignalType.ON_ERROR);
    }

    /** The connection is closed right after the write, because an earlier close can cancel an unlocked file too. */
    @Test
    void completeDownloadCompletesTheFilters() throws IOException {
        answers.put(id, request -> {
            Channel channel = channelOf(request);
            return methods.file(id, file, Mono.empty()).flatMap(content -> ok().body((response, context) ->
                    BodyInserters.fromResource(content).insert(response, context).doFinally(end -> channel.close())));
        });

        for (int round = 0; round < 30; round++) {
            filterSignals.remove(id);
            try (Socket client = connect("Content-Length: 0")) {
                assertThat(client.getInputStream()).asString(StandardCharsets.UTF_8).endsWith("\r\n\r\ncontent");
            }

            Await.until("the request has ended", () -> filterSignals.containsKey(id));
            assertThat(filterSignals.get(id)).isEqualTo(SignalType.ON_COMPLETE);
        }
    }

    @Test
    void filtersLearnOfALossThatOnlyTheReleaseAfterADownloadReveals() throws IOException {
        answers.put(id, request -> methods.file(id, file, Mono.empty()).flatMap(content -> ok().body(
                (response, context) -> BodyInserters.fromResource(content).insert(response, context)
                        .then(locks.query(id)).flatMap(owner -> locks.release(id, owner)).then())));

        try (Socket client = connect("Content-Length: 0")) {
            Await.until("the request has ended", () -> filterSignals.containsKey(id));
            assertThat(client.isClosed()).isFalse();
        }

        assertThat(filterSignals.get(id)).isNotEqualTo(SignalType.ON_COMPLETE);
    }

    private static Channel channelOf(ServerRequest request) {
        return ServerHttpResponseDecorator.<Connection>getNativeResponse(request.exchange().getResponse()).channel();
    }

    private static Mono<Void> whenClientHasLeft(ServerRequest request) {
        Channel channel = channelOf(request);
        // Netty queues its own handling of the close just after it has called this listener.
        return Mono.create(sink -> channel.closeFuture().addListener(closed ->
                channel.eventLoop().execute(() -> channel.eventLoop().execute(sink::success))));
    }

    /** It saves as Spring's does, in a commit action that is added when the session is loaded. */
    private WebSessionManager slowSessions() {
        DefaultWebSessionManager sessions = new DefaultWebSessionManager();
        return exchange -> sessions.getSession(exchange).doOnNext(session -> exchange.getResponse().beforeCommit(() ->
                Mono.delay(Duration.ofMillis(20)).doOnNext(due -> saved.add(session.getAttribute("token"))).then()));
    }

    private Socket connect(String header) throws IOException {
        Socket client = new Socket("127.0.0.1", port());
        client.setSoTimeout((int) Await.PATIENCE.toMillis());
        client.getOutputStream().write(("POST /" + id + " HTTP/1.1\r\nHost: test\r\n" + header + "\r\n\r\n")
                .getBytes(StandardCharsets.US_ASCII));
        return client;
    }

    private String get() throws IOException {
        URLConnection connection = URI.create("http://127.0.0.1:" + port() + "/" + id).toURL().openConnection();
        connection.setReadTimeout((int) Await.PATIENCE.toMillis());
        try (InputStream body = connection.getInputStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    private int port() {
        return application.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
    }

    private static ServerResponse.BodyBuilder ok() {
        return ServerResponse.ok();
    }

    static class Methods {

        @Locked(value = "#a0", autoRenew = "1s", suppressWarnings = "short-hold")
        public Mono<ServerResponse> brief(String id, Mono<ServerResponse> response) {
            return response;
        }

        @Locked(value = "#a0", autoRenew = "1s", suppressWarnings = "short-hold")
        public Mono<Resource> briefFile(String id, Path file) {
            return Mono.just(new FileSystemResource(file));
        }

        @Locked("#a0")
        public Mono<Resource> file(String id, Path file, Mono<?> work) {
            return work.thenReturn(new FileSystemResource(file));
        }
    }
}
