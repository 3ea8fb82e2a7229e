package shop;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory;
import org.springframework.amqp.rabbit.core.RabbitAdmin;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

/** The recipe on a real quorum queue, in an application that dead-letters every message that its listener rejects. */
@ExtendWith(OutputCaptureExtension.class)
class AccountEventsTest {

    private static final String QUEUE = "account-events";
    private static final String DEAD_LETTERS = "dead-letters";
    private static final String KEY = "account:7";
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
    private int holdSpeedUp = 1;
    private String drainTimeout = "1m";

    /** The listener has no timeout of its own. */
    enum Event { FAILED_WORK, BROKEN_CONNECTION, HANGING_STEP, SHUTDOWN, SHUTDOWN_THAT_RUNS_OUT, LOSS }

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
        assertThat(log).as("the listener gave up before its container did").contains("Successfully waited for workers");
        assertThat(applied).isEmpty();
        await().atMost(PATIENCE).until(() -> messagesIn(QUEUE) + messagesIn(DEAD_LETTERS) == 3);
        assertThat(messagesIn(DEAD_LETTERS)).isZero();

        redis.start();
        try (var next = consumer(listener, this::apply)) {
            await().atMost(PATIENCE).until(() -> applied.contains(2));
        }

        assertThat(applied).containsExactly(0, 1, 2);
    }

    @ParameterizedTest(name = "{0}, blocking work: {1}")
    @CsvSource({
        "FAILED_WORK, false", "BROKEN_CONNECTION, false", "HANGING_STEP, false", "SHUTDOWN, false", "LOSS, false",
        "FAILED_WORK, true", "BROKEN_CONNECTION, true", "HANGING_STEP, true", "SHUTDOWN, true", "LOSS, true",
        "SHUTDOWN_THAT_RUNS_OUT, false", "SHUTDOWN_THAT_RUNS_OUT, true"
    })
    @Tag("slow")
    void consumerResumesAndDeadLettersOnlyFailedWork(Event event, boolean blocking, CapturedOutput log)
            throws IOException {
        Class<?> listener = blocking ? BlockingAccountEvents.class : AccountEvents.class;
        var begun = new CompletableFuture<Void>();
        var cancelled = new AtomicBoolean();
        Sinks.Empty<Void> end = Sinks.empty();
        Mono<Void> pause = end.asMono().doOnCancel(() -> cancelled.set(true));
        holdSpeedUp = event == Event.HANGING_STEP ? 60 : 1;
        drainTimeout = event == Event.SHUTDOWN_THAT_RUNS_OUT ? "100ms" : "1m";
        boolean shutsDown = event == Event.SHUTDOWN || event == Event.SHUTDOWN_THAT_RUNS_OUT;
        send(3);

        try (var consumer = consumer(listener, (id, message) ->
                begun.complete(null) ? pause.then(apply(id, message)) : apply(id, message))) {
            ReactiveRedisLocks locks = consumer.getBean(ReactiveRedisLocks.class);
            assertThat(begun).succeedsWithin(PATIENCE);
            switch (event) {
                case FAILED_WORK -> end.tryEmitError(new ArithmeticException());
                case BROKEN_CONNECTION -> {
                    consumer.getBean(CachingConnectionFactory.class).resetConnection();
                    await().atMost(PATIENCE).until(() -> messagesIn(QUEUE) == 3);
                    end.tryEmitEmpty();
                }
                case HANGING_STEP, SHUTDOWN_THAT_RUNS_OUT -> { }
                // The work outlasts its container, and ends once the drain refuses new calls.
                case SHUTDOWN -> locks.withLock("probe", lock -> Mono.delay(WORK)).repeat()
                        .subscribe(null, refused -> end.tryEmitEmpty());
                case LOSS -> locks.query(KEY).flatMap(owner -> locks.release(KEY, owner)).block(PATIENCE);
            }
            if (!shutsDown) {
                awaitTheLastMessageAndAFreeLock(consumer);
            }
        }
        if (shutsDown) {
            assertThat(log).as("an interrupted listener would reject its message").doesNotContain("unresponsive");
            assertThat(applied).isEqualTo(event == Event.SHUTDOWN ? List.of(0) : List.of());
            try (var next = consumer(listener, this::apply)) {
                awaitTheLastMessageAndAFreeLock(next);
            }
        }

        boolean failed = event == Event.FAILED_WORK;
        assertThat(applied.stream().distinct()).isEqualTo(failed ? List.of(1, 2) : List.of(0, 1, 2));
        assertThat(cancelled.get())
                .isEqualTo(event == Event.HANGING_STEP || event == Event.SHUTDOWN_THAT_RUNS_OUT || event == Event.LOSS);
        await().atMost(PATIENCE).until(() -> messagesIn(QUEUE) == 0 && messagesIn(DEAD_LETTERS) == (failed ? 1 : 0));
    }

    private void awaitTheLastMessageAndAFreeLock(ConfigurableApplicationContext consumer) {
        ReactiveRedisLocks locks = consumer.getBean(ReactiveRedisLocks.class);
        await().atMost(Duration.ofSeconds(45)) // less than the default hold of an hour lasts when it is sped up
                .until(() -> applied.contains(2) && locks.query(KEY).block() == null);
    }

    /** Shortens the maximum hold that the recipe asks for. */
    private ReactiveRedisLocks hurried(ReactiveRedisLocks locks) {
        Class<?>[] types = {ReactiveRedisLocks.class};
        UnaryOperator<Object> shorten = argument -> argument instanceof LockOptions options
                ? options.autoRenew(options.aroundWork().maxHold().orElseThrow().dividedBy(holdSpeedUp)) : argument;
        return (ReactiveRedisLocks) Proxy.newProxyInstance(types[0].getClassLoader(), types, (proxy, method, given) ->
                method.invoke(locks, given == null ? null : Arrays.stream(given).map(shorten).toArray()));
    }

    private <T> void registerListener(GenericApplicationContext context, Class<T> type, AccountEvents.Accounts work) {
        context.registerBean(type, () -> {
            ReactiveRedisLocks locks = hurried(context.getBean(ReactiveRedisLocks.class));
            LockWaiter waiter = context.getBean(LockWaiter.class);
            return type.cast(type == AccountEvents.class ? new AccountEvents(locks, waiter, work)
                    : new BlockingAccountEvents(locks, waiter, work));
        });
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
        return new SpringApplicationBuilder(Shop.class, LockWaiter.class, ContainerSettings.class)
                .initializers(context -> context.getBeanFactory().registerSingleton("failures", failures))
                .initializers((GenericApplicationContext context) -> registerListener(context, listener, accounts))
                .properties("spring.main.banner-mode=off", "spring.data.redis.port=" + redisPort,
                        "redislock.key-prefix=lock:", "redislock.drain-timeout=" + drainTimeout,
                        "spring.rabbitmq.host=127.0.0.1", "spring.rabbitmq.port=" + broker.port(),
                        "logging.level.org.springframework.amqp.rabbit.listener.SimpleMessageListenerContainer=info",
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
