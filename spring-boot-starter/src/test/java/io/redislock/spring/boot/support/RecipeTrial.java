package io.redislock.spring.boot.support;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.ScanArgs;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockListener;
import io.redislock.LockLoss;
import io.redislock.RedisLockException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.support.Outcome.Work;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RecipeEvent;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.Step;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.context.runner.ContextConsumer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.http.server.reactive.ServerHttpRequestDecorator;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.web.reactive.function.server.RouterFunction;
import org.springframework.web.reactive.function.server.RouterFunctions;
import org.springframework.web.reactive.function.server.ServerResponse;
import org.springframework.web.server.WebFilter;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.netty.http.server.HttpServerRequest;

/**
 * Lets an event meet a recipe in the middle of its step, on a Redis of its own. It checks what becomes of the step, the
 * caller, the keys and the data, and that a second instance can then repeat the call.
 */
public final class RecipeTrial implements LockListener {

    private static final String PREFIX = "lock:";
    private static final String SHORT_DRAIN = "redislock.drain-timeout=100ms";

    /** Tells a release from an expiry, and a cancel from the time that a disconnect gives. */
    private static final Duration WELL_BEFORE_THE_EXPIRY = Duration.ofSeconds(15);
    /** How long a step that must finish is watched for a cancel that is on its way. */
    private static final Duration WATCH = Duration.ofMillis(200);

    private final Recipe recipe;
    private final Step step;
    private final Outcome expected;
    private final RedisServer server;
    private final RedisCommands<String, String> redis;
    private final String[] keys;
    private final CompletableFuture<String> leaseEnded = new CompletableFuture<>();
    private final CompletableFuture<Void> disconnected = new CompletableFuture<>();
    private CompletableFuture<Void> closed = CompletableFuture.completedFuture(null);

    private RecipeTrial(Recipe recipe, Outcome expected, RedisServer server, RedisCommands<String, String> redis) {
        this.recipe = recipe;
        this.step = recipe.step;
        this.expected = expected;
        this.server = server;
        this.redis = redis;
        this.keys = recipe.keys.stream().map(key -> PREFIX + key).toArray(String[]::new);
    }

    public static void assertOutcome(Recipe recipe, Outcome expected) throws IOException {
        try (RedisServer server = RedisServer.start(); RedisClient client = RedisClient.create(server.uri())) {
            new RecipeTrial(recipe, expected, server, client.connect().sync()).run();
        }
    }

    @Override
    public void lost(String name, String key, LockLoss reason, Duration heldFor) {
        leaseEnded.complete(key);
    }

    @Override
    public void released(String name, String key, Duration heldFor) {
        leaseEnded.complete(key);
    }

    private void run() throws IOException {
        if (expected.event() == RecipeEvent.DISCONNECT) {
            try (ConfigurableApplicationContext first = WebFluxApplication.start(this::registerWithRoute,
                    "spring.data.redis.url=" + server.uri(), "redislock.key-prefix=" + PREFIX)) {
                meetEvent(first);
            }
        } else {
            inInstance(shortenedLimits(), this::meetEvent);
        }
        inInstance(List.of(), second -> {
            long writes = expected.work() == Work.FINISHES ? 1 : 0;
            assertThat(recipe.writes(second)).as("writes").isEqualTo(writes);
            recipe.call(second).block(PATIENCE);
            assertThat(recipe.writes(second)).as("writes after a repeat")
                    .isEqualTo(recipe.isIdempotent() ? 1 : writes + 1);
            recipe.shutDown(second);
        });
        assertThat(redis.scan(ScanArgs.Builder.limit(1000)).getKeys())
                .allSatisfy(key -> assertThat(redis.pttl(key)).as(key).isNotEqualTo(-1));
    }

    private List<String> shortenedLimits() {
        return switch (expected.event()) {
            case HANGING_STEP -> recipe.hasOwnTimeout() ? List.of() : List.of("redislock.auto-renew=3s");
            case SHUTDOWN -> switch (expected.work()) {
                case FINISHES -> List.of();
                case IS_CANCELLED -> List.of(SHORT_DRAIN);
                // Closing gives up on such work, and leaves its key to expire.
                case RUNS_ON_WITHOUT_EFFECT ->
                        List.of(SHORT_DRAIN, "redislock.close-timeout=500ms", "redislock.expiry=5s");
            };
            default -> List.of();
        };
    }

    private void meetEvent(ConfigurableApplicationContext instance) throws IOException {
        try {
            CompletableFuture<?> caller = callAndCauseEvent(instance);
            if (expected.work() == Work.IS_CANCELLED) {
                Duration bound = expected.event() == RecipeEvent.HANGING_STEP ? PATIENCE.multipliedBy(2)
                        : WELL_BEFORE_THE_EXPIRY;
                assertThat(Await.within(bound, () -> step.cancelled() > 0)).as("cancelled").isTrue();
            } else {
                assertStepRunsOn();
            }
            step.finish();
            if (expected.error() == null) {
                assertThat(caller).succeedsWithin(PATIENCE);
            } else {
                assertThat(caller).failsWithin(PATIENCE).withThrowableThat().withCauseInstanceOf(expected.error());
            }
            assertThat(Await.within(WELL_BEFORE_THE_EXPIRY, () -> redis.exists(keys) == 0)).as("free").isTrue();
            assertThat(closed).succeedsWithin(PATIENCE);
            assertThat(step.cancelled()).isEqualTo(expected.work() == Work.IS_CANCELLED ? 1 : 0);
            assertThat(step.running()).isZero();
        } finally {
            step.finish();
            recipe.shutDown(instance);
        }
    }

    private void assertStepRunsOn() {
        boolean losesLock = expected.event() == RecipeEvent.LOSS || expected.event() == RecipeEvent.HANGING_STEP;
        boolean outlastsDrain = expected.event() == RecipeEvent.SHUTDOWN && expected.work() != Work.FINISHES;
        if (losesLock) {
            assertThat(leaseEnded).succeedsWithin(PATIENCE);
        } else if (outlastsDrain) {
            assertThat(closed).succeedsWithin(PATIENCE);
        }
        assertThat(Await.within(WATCH, () -> step.cancelled() > 0)).as("cancelled").isFalse();
        if (!losesLock && !outlastsDrain) {
            assertThat(redis.exists(keys)).as("keys that are still held").isEqualTo(keys.length);
        }
    }

    private CompletableFuture<?> callAndCauseEvent(ConfigurableApplicationContext instance) throws IOException {
        if (expected.event() == RecipeEvent.DISCONNECT) {
            requestAndLeave(instance);
            return disconnected;
        }
        Mono<?> call = Mono.defer(() -> recipe.begin(instance));
        Sinks.Empty<Integer> trigger = Sinks.empty();
        Mono<?> pipeline = switch (expected.event()) {
            case CALLER_TIMEOUT -> call.timeout(trigger.asMono());
            case SOURCE_FAILURE -> Flux.just(1).concatWith(trigger.asMono()).concatMap(item -> call, 2).then();
            case SIBLING_FAILURE -> recipe.besideSibling(call);
            default -> call;
        };
        CompletableFuture<?> caller = pipeline.toFuture();
        step.awaitStarted(1);
        switch (expected.event()) {
            case CALLER_TIMEOUT -> trigger.tryEmitEmpty();
            case SOURCE_FAILURE -> trigger.tryEmitError(new ArithmeticException("The source fails"));
            case SIBLING_FAILURE -> recipe.sibling.fail(new ArithmeticException("The sibling fails"));
            case LOSS -> assertThat(redis.del(keys[keys.length - 1])).isOne();
            case SHUTDOWN -> beginShutdown(instance);
            default -> { }
        }
        return caller;
    }

    private void requestAndLeave(ConfigurableApplicationContext instance) throws IOException {
        int port = instance.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
        try (Socket socket = new Socket("127.0.0.1", port)) {
            socket.getOutputStream().write((recipe.request() + " HTTP/1.1\r\nHost: shop\r\nContent-Length: 0\r\n\r\n")
                    .getBytes(StandardCharsets.US_ASCII));
            step.awaitStarted(1);
        }
        assertThat(disconnected).succeedsWithin(PATIENCE);
    }

    private void beginShutdown(ConfigurableApplicationContext instance) {
        ReactiveRedisLocks locks = recipe.locks(instance);
        closed = CompletableFuture.runAsync(() -> recipe.shutDown(instance), task -> new Thread(task).start());
        Await.until("new calls are refused", () -> locks.withLock("probe", lock -> Mono.just(false))
                .onErrorReturn(RedisLockException.unavailable(), true).onErrorReturn(false).block(PATIENCE));
    }

    private void inInstance(List<String> limits, ContextConsumer<ConfigurableApplicationContext> test) {
        Contexts.withDefaultDrain(server).withPropertyValues("redislock.key-prefix=" + PREFIX)
                .withPropertyValues(limits.toArray(String[]::new))
                .withConfiguration(AutoConfigurations.of(AopAutoConfiguration.class))
                .withUserConfiguration(Transactions.class)
                .withInitializer(beans -> register((GenericApplicationContext) beans))
                .run(instance -> test.accept(instance.getSourceApplicationContext()));
    }

    private void register(GenericApplicationContext beans) {
        beans.getBeanFactory().registerSingleton("listener", this);
        recipe.register(beans);
    }

    private void registerWithRoute(GenericApplicationContext beans) {
        register(beans);
        beans.registerBean(RouterFunction.class, () -> RouterFunctions.route()
                .POST("/call", request -> recipe.begin(beans).then(ServerResponse.ok().build())).build());
        beans.registerBean(WebFilter.class, () -> (exchange, chain) -> {
            ServerHttpRequestDecorator.<HttpServerRequest>getNativeRequest(exchange.getRequest())
                    .withConnection(connection -> connection.onDispose(() -> disconnected.complete(null)));
            return chain.filter(exchange);
        });
    }

    @EnableTransactionManagement
    static class Transactions {
    }
}
