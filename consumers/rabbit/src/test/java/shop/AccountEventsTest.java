package shop;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.redislock.LockListener;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory;
import org.springframework.amqp.rabbit.core.RabbitAdmin;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

/** The recipe on a real quorum queue, in an application that dead-letters every message that its listener rejects. */
@ExtendWith(OutputCaptureExtension.class)
class AccountEventsTest {

    private static final String QUEUE = "account-events";
    private static final String DEAD_LETTERS = "dead-letters";
    private static final int EVENTS = 300;
    private static final int OUTAGE_AT = 100;
    private static final Duration OUTAGE = Duration.ofSeconds(10);
    private static final Duration WORK = Duration.ofMillis(10);
    private static final Duration PATIENCE = Duration.ofMinutes(2);

    private static RabbitServer broker;

    private final int redisPort = new EphemeralPortProvider().next();
    private final RedisServer redis = RedisServer.builder().port(redisPort).setting("save \"\"").build();
    private final CachingConnectionFactory connections = new CachingConnectionFactory("127.0.0.1", broker.port());
    private final RabbitAdmin admin = new RabbitAdmin(connections);
    private final List<Integer> applied = new CopyOnWriteArrayList<>();
    private final Sinks.Empty<Void> attemptFailed = Sinks.empty();

    @EnableAutoConfiguration
    static class Shop {
    }

    @BeforeAll
    static void startBroker(@TempDir Path folder) throws IOException {
        broker = new RabbitServer();
        broker.start(folder);
    }

    @AfterAll
    static void stopBroker() {
        broker.stop();
    }

    @BeforeEach
    void startRedisAndDeclareQueues() throws IOException {
        redis.start();
        admin.declareQueue(QueueBuilder.durable(DEAD_LETTERS).build());
        admin.declareQueue(
                QueueBuilder.durable(QUEUE).quorum().deadLetterExchange("").deadLetterRoutingKey(DEAD_LETTERS).build());
    }

    @AfterEach
    void stopRedisAndDeleteQueues() throws IOException {
        redis.stop();
        admin.deleteQueue(QUEUE);
        admin.deleteQueue(DEAD_LETTERS);
        connections.destroy();
    }

    @ParameterizedTest
    @ValueSource(classes = {AccountEvents.class, BlockingAccountEvents.class})
    void everyMessageIsAppliedInOrderAlthoughRedisIsDownForTenSeconds(Class<?> listener, CapturedOutput log)
            throws IOException {
        Sinks.Empty<Void> outageDue = Sinks.empty();
        Sinks.Empty<Void> outageBegun = Sinks.empty();
        Mono<Void> outage = Mono.fromRunnable(outageDue::tryEmitEmpty).then(outageBegun.asMono());
        send(EVENTS);

        try (var consumer = consumer(listener, (id, event) ->
                Integer.parseInt(event) == OUTAGE_AT ? outage.then(apply(id, event)) : apply(id, event))) {
            outageDue.asMono().block(PATIENCE);
            redis.stop();
            outageBegun.tryEmitEmpty();
            await().during(OUTAGE).atMost(PATIENCE).until(() -> applied.size() <= OUTAGE_AT + 1);
            redis.start();
            await().atMost(PATIENCE).until(() -> applied.contains(EVENTS - 1));
        }

        assertThat(applied).isEqualTo(IntStream.range(0, EVENTS).boxed().toList());
        assertThat(messagesIn(QUEUE)).isZero();
        assertThat(messagesIn(DEAD_LETTERS)).isZero();
        assertThat(log).doesNotContain("@Locked on");
    }

    @ParameterizedTest
    @ValueSource(classes = {AccountEvents.class, BlockingAccountEvents.class})
    void messageThatWaitsDuringAShutdownIsAppliedInOrderByTheNextInstance(Class<?> listener, CapturedOutput log)
            throws IOException {
        try (var consumer = consumer(listener, this::apply)) {
            redis.stop();
            send(3);
            attemptFailed.asMono().block(PATIENCE);
        }
        assertThat(log).as("the listener gave up before its container did").doesNotContain("unresponsive consumer");
        assertThat(applied).isEmpty();
        await().atMost(PATIENCE).until(() -> messagesIn(QUEUE) + messagesIn(DEAD_LETTERS) == 3);
        assertThat(messagesIn(DEAD_LETTERS)).isZero();

        redis.start();
        try (var next = consumer(listener, this::apply)) {
            await().atMost(PATIENCE).until(() -> applied.contains(2));
        }

        assertThat(applied).containsExactly(0, 1, 2);
    }

    @ParameterizedTest
    @ValueSource(classes = {AccountEvents.class, BlockingAccountEvents.class})
    void workThatOutlastsItsContainerFinishesInTheDrain(Class<?> listener) throws IOException {
        Sinks.Empty<Void> begun = Sinks.empty();
        Sinks.Empty<Void> draining = Sinks.empty();
        send(1);

        try (var consumer = consumer(listener, (id, event) ->
                Mono.fromRunnable(begun::tryEmitEmpty).then(draining.asMono()).then(apply(id, event)))) {
            begun.asMono().block(PATIENCE);
            consumer.getBean(ReactiveRedisLocks.class).withLock("probe", lock -> Mono.delay(WORK)).repeat()
                    .subscribe(null, refused -> draining.tryEmitEmpty());
        }

        assertThat(applied).containsExactly(0);
    }

    private Mono<Void> apply(String accountId, String event) {
        return Mono.delay(WORK).then(Mono.fromRunnable(() -> applied.add(Integer.parseInt(event))));
    }

    private ConfigurableApplicationContext consumer(Class<?> listener, AccountEvents.Accounts accounts)
            throws IOException {
        LockListener failures = new LockListener() {
            @Override
            public void unavailable(String name, String key, Duration waited, LockUnavailableException failure) {
                attemptFailed.tryEmitEmpty();
            }
        };
        return new SpringApplicationBuilder(Shop.class, listener, LockWaiter.class)
                .initializers(context -> context.getBeanFactory().registerSingleton("failures", failures))
                .initializers(context -> context.getBeanFactory().registerSingleton("accounts", accounts))
                .properties("spring.main.banner-mode=off", "spring.data.redis.port=" + redisPort,
                        "redislock.key-prefix=lock:", "redislock.drain-timeout=1m",
                        "spring.rabbitmq.host=127.0.0.1", "spring.rabbitmq.port=" + broker.port(),
                        // An application may have these already, so the recipe's settings must override them.
                        "spring.rabbitmq.listener.simple.retry.enabled=true",
                        "spring.rabbitmq.listener.simple.retry.initial-interval=100ms")
                .run(documentedSettingsAsArguments());
    }

    private static String[] documentedSettingsAsArguments() throws IOException {
        return Files.readAllLines(Path.of("../../docs/consumers.md")).stream()
                .filter(line -> line.matches("spring\\.rabbitmq\\.\\S+=\\S+")).map(setting -> "--" + setting)
                .toArray(String[]::new);
    }

    private void send(int events) {
        IntStream.range(0, events).forEach(event ->
                admin.getRabbitTemplate().convertAndSend(QUEUE, (Object) Integer.toString(event), message -> {
                    message.getMessageProperties().setHeader("account", "7");
                    return message;
                }));
    }

    /** Counts the messages that no consumer holds. */
    private long messagesIn(String queue) {
        return admin.getQueueInfo(queue).getMessageCount();
    }
}
