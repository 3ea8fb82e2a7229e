package shop;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.ThrowableProxy;
import ch.qos.logback.core.AppenderBase;
import io.redislock.LockListener;
import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.slf4j.LoggerFactory;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.EmbeddedKafkaKraftBroker;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

/** The recipe with default options, on a real broker, beside another instance that keeps asking for the same lock. */
@ExtendWith(OutputCaptureExtension.class)
class AccountEventsTest {

    private static final String TOPIC = "account-events";
    private static final String KEY = "account:7";
    private static final int EVENTS = 300;
    private static final int OUTAGE_AT = 200;
    private static final Duration OUTAGE = Duration.ofSeconds(10);
    private static final Duration SHORT_HOLD = Duration.ofMillis(10);
    private static final Duration PATIENCE = Duration.ofMinutes(3);

    private final int redisPort = new EphemeralPortProvider().next();
    private final RedisServer redis = RedisServer.builder().port(redisPort).setting("save \"\"").build();
    private final EmbeddedKafkaBroker broker = new EmbeddedKafkaKraftBroker(1, 1, TOPIC);
    private final Ledger ledger = new Ledger();
    private final Set<Class<?>> retried = ConcurrentHashMap.newKeySet();
    private final Set<String> lockNames = ConcurrentHashMap.newKeySet();
    private final AtomicInteger rivalTurns = new AtomicInteger();
    /** What the other instance does the next time that it holds the lock. */
    private final AtomicReference<Mono<?>> rivalWork = new AtomicReference<>(Mono.delay(SHORT_HOLD));
    private final Disposable.Composite competition = Disposables.composite();

    @EnableAutoConfiguration
    static class Shop {

        /** For the application's other listeners. It skips records, so it must not replace the recipe's handler. */
        @Bean
        DefaultErrorHandler skipping() {
            return new DefaultErrorHandler();
        }
    }

    @BeforeEach
    void startServers() throws IOException {
        redis.start();
        broker.afterPropertiesSet();
    }

    @AfterEach
    void stopServers() throws IOException {
        competition.dispose();
        redis.stop();
        broker.destroy();
    }

    @Test
    void everyRecordIsAppliedInOrderDespiteFailedWorkAndLostBusyAndUnavailableLocks(CapturedOutput log)
            throws Exception {
        try (var consumer = instance(true); var other = instance(false); Admin admin = admin()) {
            ReactiveRedisLocks rival = other.getBean(ReactiveRedisLocks.class);
            collectLoggedFailures();
            Sinks.Empty<Void> outageDue = Sinks.empty();
            Sinks.Empty<Void> outageBegun = Sinks.empty();
            ledger.before(50, Mono.error(new ClassCastException("a type that Spring does not retry by default")));
            Mono<Boolean> deletion = RedisLock.current().flatMap(lock -> rival.release(KEY, lock.value()));
            ledger.before(100, deletion.then(Mono.never()));
            ledger.before(150, Mono.fromRunnable(() -> rivalWork.set(holdUntilTheRecipeGivesUp())));
            ledger.before(OUTAGE_AT, Mono.fromRunnable(outageDue::tryEmitEmpty).then(outageBegun.asMono()));
            compete(rival);
            send(other, EVENTS);

            outageDue.asMono().block(PATIENCE);
            redis.stop();
            outageBegun.tryEmitEmpty();
            await().during(OUTAGE).atMost(PATIENCE).until(() -> ledger.firstApplied().size() <= OUTAGE_AT + 1);
            await().atMost(PATIENCE).until(() -> retried.contains(LockUnavailableException.class));
            assertThat(committed(admin)).isPositive().isLessThanOrEqualTo(ledger.firstApplied().size());
            redis.start();
            await().atMost(PATIENCE).until(() -> committed(admin) == EVENTS);
            competition.dispose();
        }

        assertThat(ledger.firstApplied()).isEqualTo(IntStream.range(0, EVENTS).boxed().toList());
        assertThat(retried).contains(ClassCastException.class, LockLostException.class, LockNotAcquiredException.class);
        assertThat(rivalTurns).hasValueGreaterThan(10);
        assertThat(log).doesNotContain("@Locked on");
    }

    @Test
    void recordThatAlwaysFailsIsLoggedAndShowsInTheCommittedOffset(CapturedOutput log) throws Exception {
        ledger.alwaysFail(1, new ArithmeticException("the balance overflows"));

        try (var consumer = instance(true); Admin admin = admin()) {
            send(consumer, 5);
            await().atMost(PATIENCE).until(() -> log.getAll().split("Offset 1 of partition 0 failed").length > 2);
            await().atMost(PATIENCE).until(() -> committed(admin) == 1);
        }

        assertThat(log).contains("ArithmeticException: the balance overflows");
        assertThat(ledger.firstApplied()).containsExactly(0);
        assertThat(lockNames).containsExactly("account-events");
    }

    @Test
    void blockingWorkIsRetriedInOrderAfterBusyLostAndUnavailableLocks() throws Exception {
        try (var consumer = instance(BlockingAccountEvents.class, true, "--redislock.wait-at-most=100ms");
                Admin admin = admin()) {
            ReactiveRedisLocks locks = consumer.getBean(ReactiveRedisLocks.class);
            collectLoggedFailures();
            ledger.before(1, Mono.error(new ClassCastException("a type that Spring does not retry by default")));
            ledger.before(2, locks.query(KEY).flatMap(owner -> locks.release(KEY, owner)).then(Mono.never()));
            locks.take(KEY, "rival", PATIENCE).block(PATIENCE);
            send(consumer, 5);

            await().atMost(PATIENCE).until(() -> retried.contains(LockNotAcquiredException.class));
            redis.stop();
            await().atMost(PATIENCE).until(() -> retried.contains(LockUnavailableException.class));
            redis.start(); // without the rival's key
            await().atMost(PATIENCE).until(() -> committed(admin) == 5);
        }

        assertThat(ledger.firstApplied()).containsExactly(0, 1, 2, 3, 4);
        assertThat(retried).contains(ClassCastException.class, LockLostException.class);
    }

    private ConfigurableApplicationContext instance(boolean consuming) {
        return instance(AccountEvents.class, consuming);
    }

    private ConfigurableApplicationContext instance(Class<?> listener, boolean consuming, String... arguments) {
        LockListener names = new LockListener() {
            @Override
            public void acquired(String name, String key, Duration waited, long attempts) {
                lockNames.add(name);
            }
        };
        return new SpringApplicationBuilder(Shop.class, listener)
                .initializers(context -> context.getBeanFactory().registerSingleton("names", names))
                .initializers(context -> context.getBeanFactory().registerSingleton("ledger", ledger))
                .properties("spring.main.banner-mode=off", "spring.data.redis.port=" + redisPort,
                        "redislock.key-prefix=lock:",
                        "spring.kafka.bootstrap-servers=" + broker.getBrokersAsString(),
                        "spring.kafka.consumer.auto-offset-reset=earliest",
                        "spring.kafka.listener.auto-startup=" + consuming)
                .run(arguments);
    }

    private Admin admin() {
        return Admin.create(Map.of("bootstrap.servers", broker.getBrokersAsString()));
    }

    /** Call this after the instances have started, because Spring Boot resets the loggers. */
    private void collectLoggedFailures() {
        var appender = new AppenderBase<ILoggingEvent>() {
            @Override
            protected void append(ILoggingEvent event) {
                retried.add(((ThrowableProxy) event.getThrowableProxy()).getThrowable().getCause().getClass());
            }
        };
        appender.start();
        ((Logger) LoggerFactory.getLogger(AccountEvents.class)).addAppender(appender);
    }

    private void compete(ReactiveRedisLocks rival) {
        competition.add(rival.withLock(KEY, lock -> rivalWork.getAndSet(Mono.delay(SHORT_HOLD)))
                .doOnSuccess(result -> rivalTurns.incrementAndGet())
                .onErrorComplete()
                .then(Mono.delay(Duration.ofMillis(100)))
                .repeat()
                .subscribe());
    }

    private Mono<Long> holdUntilTheRecipeGivesUp() {
        return Mono.delay(SHORT_HOLD).repeat().filter(tick -> retried.contains(LockNotAcquiredException.class)).next();
    }

    private static void send(ConfigurableApplicationContext producer, int events) {
        @SuppressWarnings("unchecked")
        KafkaTemplate<String, String> kafka = producer.getBean(KafkaTemplate.class);
        IntStream.range(0, events).forEach(event -> kafka.send(TOPIC, "7", Integer.toString(event)));
        kafka.flush();
    }

    private static long committed(Admin admin) throws Exception {
        return admin.listConsumerGroupOffsets("shop").partitionsToOffsetAndMetadata().get().values().stream()
                .mapToLong(OffsetAndMetadata::offset).sum();
    }
}
