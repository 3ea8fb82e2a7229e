package io.redislock.spring.boot.observing;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.protocol.RedisCommand;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.tracing.LettuceObservationContext;
import io.lettuce.core.tracing.MicrometerTracing;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationPredicate;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.springframework.data.redis.core.StringRedisTemplate;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Which commands are observed where Lettuce observes them, as it does by default since Boot 4. */
class CommandObservationsTest {

    private final String key = "observed:" + UUID.randomUUID();
    private final String ownKey = "own:" + UUID.randomUUID();
    private final List<String> sent = new CopyOnWriteArrayList<>();
    private final List<String> observed = new CopyOnWriteArrayList<>();

    @Test
    @Tag("slow")
    @Tag("versions")
    void helperCommandsAreNotObserved() {
        contend();

        assertThat(observed).contains("redislock.wait", "redislock.lease")
                .anyMatch(command -> command.startsWith("SET") && command.contains(key))
                .anyMatch(command -> command.startsWith("EVAL") && command.contains(key))
                .anyMatch(command -> command.startsWith("PTTL") && command.contains(ownKey))
                .noneMatch(command -> command.startsWith("PTTL") && command.contains(key))
                .noneMatch(command -> command.contains(":redislock-"));
    }

    @Test
    void thePropertyLeavesTheObservationsOfLocksAndOfOtherCommands() {
        contend("redislock.observe-commands=false");

        assertThat(observed).contains("redislock.wait", "redislock.lease")
                .anyMatch(command -> command.contains(ownKey))
                .noneMatch(command -> command.contains(key));
    }

    /** Holds a lock until it has a note and a rival has queued for it. The application sends a command of its own. */
    private void contend(String... properties) {
        ObservationRegistry registry = recordingRegistry();
        Contexts.on(RedisServer.shared()).withPropertyValues(properties)
                .withBean(ObservationRegistry.class, () -> registry)
                .withBean(ClientResources.class,
                        () -> ClientResources.builder().tracing(new MicrometerTracing(registry, "redis")).build(),
                        definition -> definition.setDestroyMethodName("shutdown"))
                .run(context -> {
                    context.getBeanProvider(ObservationPredicate.class) // as Actuator does
                            .forEach(registry.observationConfig()::observationPredicate);
                    ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
                    Duration minute = Duration.ofMinutes(1);
                    locks.take(key, "rival", minute).block(Await.PATIENCE);
                    var done = locks.withLock(key, lock -> whenSent(":redislock-holder-")).toFuture();
                    whenSent(":redislock-queue-").then(whenSent("PTTL")).then(locks.release(key, "rival"))
                            .then(Mono.fromFuture(done)).block(Await.PATIENCE);
                    context.getBean(StringRedisTemplate.class).getExpire(ownKey, TimeUnit.MILLISECONDS);
                });
    }

    private Mono<Long> whenSent(String text) {
        return Flux.interval(Duration.ofMillis(10)).onBackpressureDrop()
                .filter(tick -> sent.stream().anyMatch(command -> command.contains(text))).next();
    }

    private ObservationRegistry recordingRegistry() {
        ObservationRegistry registry = ObservationRegistry.create();
        registry.observationConfig().observationPredicate((name, context) -> sent.add(describe(context)))
                .observationHandler(new ObservationHandler<>() {

                    @Override
                    public void onStart(Observation.Context context) {
                        observed.add(describe(context));
                    }

                    @Override
                    public boolean supportsContext(Observation.Context context) {
                        return true;
                    }
                });
        return registry;
    }

    private static String describe(Observation.Context context) {
        if (context instanceof LettuceObservationContext lettuce) {
            RedisCommand<?, ?, ?> command = lettuce.getRequiredCommand();
            return command.getType() + " " + (command.getArgs() == null ? "" : command.getArgs().toCommandString());
        }
        return String.valueOf(context.getName());
    }
}
