package shop;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.MessageListenerContainer;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.EmbeddedKafkaKraftBroker;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

/** Takes the listener through each event while it applies the first of three records. */
@Tag("slow")
class ListenerRecipeTest {

    private static final String TOPIC = "account-events";
    private static final String KEY = "account:7";
    private static final Duration PATIENCE = Duration.ofSeconds(45);
    private static final int SPEED_UP = 60;
    private static final int REDIS_PORT = new EphemeralPortProvider().next();
    private static final RedisServer REDIS = RedisServer.builder().port(REDIS_PORT).setting("save \"\"").build();
    private static final EmbeddedKafkaBroker BROKER = new EmbeddedKafkaKraftBroker(1, 1, TOPIC);
    private static Admin admin;
    private static int sent;

    private final Ledger ledger = new Ledger();
    private final CompletableFuture<Void> retryWaits = new CompletableFuture<>();

    enum Event { CALLER_TIMEOUT, FAILED_WORK, REBALANCE, HANGING_STEP, SHUTDOWN, LOSS }

    @BeforeAll
    static void startServers() throws IOException {
        REDIS.start();
        BROKER.afterPropertiesSet();
        admin = Admin.create(Map.of("bootstrap.servers", BROKER.getBrokersAsString()));
    }

    @AfterAll
    static void stopServers() throws IOException {
        admin.close();
        REDIS.stop();
        BROKER.destroy();
    }

    @ParameterizedTest(name = "{0}, blocking work: {1}")
    @CsvSource({
        "CALLER_TIMEOUT, false", "FAILED_WORK, false", "REBALANCE, false", "HANGING_STEP, false", "SHUTDOWN, false",
        "LOSS, false", "FAILED_WORK, true", "REBALANCE, true", "HANGING_STEP, true", "SHUTDOWN, true", "LOSS, true"
    })
    void consumerResumesAndAppliesEveryRecordInOrder(Event event, boolean blocking) throws Exception {
        int first = sent;
        var begun = new CompletableFuture<Void>();
        var cancelled = new AtomicBoolean();
        Sinks.Empty<Void> end = Sinks.empty();
        ledger.before(first, end.asMono().doOnSubscribe(start -> begun.complete(null))
                .doOnCancel(() -> cancelled.set(true)));

        try (var consumer = instance(event, blocking)) {
            ReactiveRedisLocks locks = consumer.getBean(ReactiveRedisLocks.class);
            MessageListenerContainer container = container(consumer);
            sendThree(consumer); // before the start, so that one poll returns them all
            container.start();
            assertThat(begun).succeedsWithin(PATIENCE);
            switch (event) {
                case CALLER_TIMEOUT -> {
                    assertThat(retryWaits).succeedsWithin(PATIENCE);
                    assertThat(ledger.firstApplied()).isEmpty();
                    end.tryEmitEmpty();
                }
                case FAILED_WORK -> end.tryEmitError(new ArithmeticException());
                case REBALANCE -> {
                    admin.removeMembersFromConsumerGroup("shop", new RemoveMembersFromConsumerGroupOptions())
                            .all().get();
                    end.tryEmitEmpty();
                }
                case HANGING_STEP -> { }
                case SHUTDOWN -> {
                    CompletableFuture<Void> closed = CompletableFuture.runAsync(consumer::close);
                    await().atMost(PATIENCE).until(() -> !container.isRunning());
                    end.tryEmitEmpty();
                    assertThat(closed).succeedsWithin(PATIENCE);
                    assertThat(ledger.firstApplied()).containsExactly(first);
                    assertThat(committed()).isEqualTo(first + 1);
                }
                case LOSS -> locks.query(KEY).flatMap(owner -> locks.release(KEY, owner)).block(PATIENCE);
            }
            if (event == Event.SHUTDOWN) {
                try (var next = instance(event, blocking)) {
                    container(next).start();
                    awaitAllCommittedAndTheLockFree(next);
                }
            } else {
                awaitAllCommittedAndTheLockFree(consumer);
            }
        }

        assertThat(ledger.firstApplied()).isEqualTo(List.of(first, first + 1, first + 2));
        assertThat(cancelled.get()).isEqualTo(event == Event.HANGING_STEP || event == Event.LOSS);
    }

    private ConfigurableApplicationContext instance(Event event, boolean blocking) {
        LockListener waits = new LockListener() {
            @Override
            public void waiting(String name, String key) {
                retryWaits.complete(null);
            }
        };
        return new SpringApplicationBuilder(AccountEventsTest.Shop.class)
                .initializers((GenericApplicationContext context) -> {
                    context.registerBean(LockListener.class, () -> waits);
                    context.registerBean(AccountEvents.class, () -> {
                        ReactiveRedisLocks locks = hurried(context.getBean(ReactiveRedisLocks.class), event);
                        return blocking ? new BlockingAccountEvents(locks, ledger) : new AccountEvents(locks, ledger);
                    });
                })
                .properties("spring.main.banner-mode=off", "spring.data.redis.port=" + REDIS_PORT,
                        "redislock.key-prefix=lock:", "redislock.command-timeout=30s",
                        "spring.kafka.bootstrap-servers=" + BROKER.getBrokersAsString(),
                        "spring.kafka.consumer.auto-offset-reset=earliest",
                        "spring.kafka.consumer.fetch-max-wait=50ms", "spring.kafka.listener.auto-startup=false")
                .run();
    }

    /** Shortens whichever of the recipe's time limits the event is about. */
    private static ReactiveRedisLocks hurried(ReactiveRedisLocks locks, Event event) {
        Class<?>[] types = {ReactiveRedisLocks.class};
        return (ReactiveRedisLocks) Proxy.newProxyInstance(types[0].getClassLoader(), types, (proxy, method, given) -> {
            Object result = method.invoke(locks, given == null || event != Event.HANGING_STEP ? given
                    : Arrays.stream(given).map(ListenerRecipeTest::withShorterHold).toArray());
            return event == Event.CALLER_TIMEOUT && result instanceof Mono<?> call ? withShorterBlock(call) : result;
        });
    }

    private static Object withShorterHold(Object argument) {
        return argument instanceof LockOptions options
                ? options.autoRenew(options.aroundWork().maxHold().orElseThrow().dividedBy(SPEED_UP)) : argument;
    }

    private static <T> Mono<T> withShorterBlock(Mono<T> call) {
        return new Mono<>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> subscriber) {
                call.subscribe(subscriber);
            }

            @Override
            public T block(Duration timeout) {
                return call.block(timeout.dividedBy(SPEED_UP));
            }
        };
    }

    private static MessageListenerContainer container(ConfigurableApplicationContext consumer) {
        return consumer.getBean(KafkaListenerEndpointRegistry.class).getListenerContainers().iterator().next();
    }

    private static void sendThree(ConfigurableApplicationContext producer) {
        @SuppressWarnings("unchecked")
        KafkaTemplate<String, String> kafka = producer.getBean(KafkaTemplate.class);
        for (int record = 0; record < 3; record++) {
            kafka.send(TOPIC, "7", Integer.toString(sent++)).join();
        }
    }

    private static void awaitAllCommittedAndTheLockFree(ConfigurableApplicationContext consumer) {
        await().atMost(PATIENCE).until(() -> committed() == sent);
        await().atMost(PATIENCE).until(() -> consumer.getBean(ReactiveRedisLocks.class).query(KEY).block() == null);
    }

    private static long committed() throws Exception {
        return admin.listConsumerGroupOffsets("shop").partitionsToOffsetAndMetadata().get().values().stream()
                .mapToLong(OffsetAndMetadata::offset).sum();
    }
}
