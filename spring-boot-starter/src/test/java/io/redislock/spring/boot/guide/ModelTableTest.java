package io.redislock.spring.boot.guide;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Leader;
import io.redislock.spring.boot.guide.ObservedWork.Form;
import io.redislock.spring.boot.support.WebFluxApplication;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.web.reactive.function.server.RouterFunction;
import org.springframework.web.reactive.function.server.RouterFunctions;
import org.springframework.web.reactive.function.server.ServerResponse;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * Lets each event of the guide's table meet each kind of endless work, with default options on a real Redis, and
 * compares what it observes with the text of the cell. The cases run side by side, because some take half a minute.
 */
@Tag("slow")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class ModelTableTest {

    private static final Executor OWN_THREAD = task -> new Thread(task).start();

    private final List<List<String>> table = Documentation.section("The model").lines()
            .filter(line -> line.startsWith("| ")).map(line -> List.of(line.substring(2).split(" \\| ?"))).toList();
    private final Map<String, Function<ObservedWork, String>> events = new LinkedHashMap<>();
    private final Map<String, List<Form>> kinds = new LinkedHashMap<>();
    private final Map<List<Object>, CompletableFuture<String>> observed = new ConcurrentHashMap<>();
    private final Map<String, ObservedWork> byKey = new ConcurrentHashMap<>();
    private final RedisClient client = RedisClient.create(RedisServer.shared().uri());
    private final RedisCommands<String, String> redis = client.connect().sync();
    private ConfigurableApplicationContext web;
    private ReactiveRedisLocks locks;

    @BeforeAll
    void startAllCases() {
        events.put("Your own cancel, as by `timeout`", this::ownCancel);
        events.put("A WebFlux client disconnects", this::disconnect);
        events.put("The application shuts down", this::shutdown);
        events.put("The `@Leader` around it stops", this::leaderStop);
        events.put("The lock is lost", this::loss);
        events.put("The maximum hold of an hour ends", this::maximumHold);
        kinds.put("A single result", List.of(Form.SINGLE_RESULT));
        kinds.put("A stream", List.of(Form.STREAM));
        kinds.put("Blocking code", List.of(Form.BLOCKING));
        kinds.put("Reactor's own `usingWhen`", List.of(Form.MONO_USING_WHEN, Form.FLUX_USING_WHEN));
        web = WebFluxApplication.start(beans -> beans.registerBean(RouterFunction.class, () -> RouterFunctions.route()
                .POST("/{key}", request -> byKey.get(request.pathVariable("key")).under(locks, locks.defaults())
                        .then(ServerResponse.ok().build())).build()),
                "server.shutdown=immediate", "redislock.drain-timeout=0s");
        locks = web.getBean(ReactiveRedisLocks.class);
        events.forEach((name, event) -> Stream.of(Form.values()).forEach(form -> {
            ObservedWork work = new ObservedWork(form, redis);
            byKey.put(work.key, work);
            var outcome = CompletableFuture.supplyAsync(() -> event.apply(work), OWN_THREAD);
            observed.put(List.of(name, form), outcome);
            Await.until("the work has begun", () -> work.hasBegun() || outcome.isDone());
        }));
    }

    @AfterAll
    void close() {
        byKey.values().forEach(ObservedWork::letReturn);
        web.close();
        client.shutdown();
    }

    @Test
    void tableHasTheseRowsAndColumns() {
        assertThat(table.get(0).subList(1, table.get(0).size())).containsExactlyElementsOf(kinds.keySet());
        assertThat(table.stream().skip(1).map(row -> row.get(0))).containsExactlyElementsOf(events.keySet());
        assertThat(locks.defaults().aroundWork().maxHold()).contains(Duration.ofHours(1));
    }

    Stream<Arguments> cells() {
        return table.stream().skip(1).flatMap(row -> IntStream.range(1, row.size())
                .mapToObj(column -> Arguments.of(row.get(0), table.get(0).get(column), row.get(column))));
    }

    @ParameterizedTest(name = "{0}: {1}")
    @MethodSource("cells")
    void cellSaysWhatHappens(String event, String kind, String cell) {
        List<String> seen = kinds.get(kind).stream().map(form -> observed.get(List.of(event, form)).join())
                .distinct().toList();

        assertThat(seen.size() == 1 ? seen.get(0) : "`Mono`: " + seen.get(0) + ". `Flux`: " + seen.get(1))
                .isEqualTo(cell);
    }

    private String ownCancel(ObservedWork work) {
        Disposable call = work.under(locks, locks.defaults()).subscribe();
        return work.describeAfter(call::dispose);
    }

    private String disconnect(ObservedWork work) {
        int port = web.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
        try (Socket socket = new Socket("127.0.0.1", port)) {
            String request = "POST /" + work.key + " HTTP/1.1\r\nHost: shop\r\nContent-Length: 0\r\n\r\n";
            socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
            Await.until("the work has begun", work::hasBegun);
        } catch (IOException failed) {
            throw new UncheckedIOException(failed);
        }
        return work.describeAfter(() -> { });
    }

    private String shutdown(ObservedWork work) {
        return inOwnContext(Function.identity(), context -> {
            ReactiveRedisLocks own = context.getBean(ReactiveRedisLocks.class);
            work.under(own, own.defaults()).onErrorComplete().subscribe();
            return work.describeClosing(context);
        });
    }

    private String leaderStop(ObservedWork work) {
        return inOwnContext(runner -> runner.withPropertyValues("relay.key=leader:" + work.key)
                .withBean(ObservedWork.class, () -> work).withBean(Relay.class), work::describeClosing);
    }

    private String loss(ObservedWork work) {
        work.under(locks, locks.defaults()).onErrorComplete().subscribe();
        return work.describeLoss(() -> redis.del(work.key));
    }

    /** The hour is shortened. Tests in virtual time show where Reactor's {@code usingWhen} has it by default. */
    private String maximumHold(ObservedWork work) {
        LockOptions twoSeconds = locks.defaults().autoRenew(Duration.ofSeconds(2));
        work.under(locks, twoSeconds).onErrorComplete().subscribe();
        if (work.isBlocking()) {
            ObservedWork deaf = new ObservedWork(Form.BLOCKING, redis);
            byKey.put(deaf.key, deaf);
            deaf.under(locks, twoSeconds).onErrorComplete().subscribe();
            return work.describeLoss(() -> { }) + ", or " + deaf.describeKeyWithoutReturn();
        }
        return (work.isOfUsingWhen() ? "Only in a request or with `autoRenew`: " : "") + work.describeLoss(() -> { });
    }

    private static String inOwnContext(Function<ApplicationContextRunner, ApplicationContextRunner> beans,
            Function<ConfigurableApplicationContext, String> test) {
        List<String> result = new ArrayList<>();
        beans.apply(Contexts.withDefaultDrain(RedisServer.shared()))
                .run(context -> result.add(test.apply(context.getSourceApplicationContext())));
        return result.get(0);
    }

    record Relay(ReactiveRedisLocks locks, ObservedWork work) {

        @Leader("${relay.key}")
        Mono<Void> relay() {
            return work.under(locks, locks.defaults());
        }
    }
}
