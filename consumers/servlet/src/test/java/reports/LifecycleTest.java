package reports;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.reactor.ReactiveRedisLocks;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

@ExtendWith(OutputCaptureExtension.class)
class LifecycleTest {

    private static final Duration PATIENCE = Duration.ofSeconds(30);
    private static final RedisServer REDIS = new RedisServer(new EphemeralPortProvider().next());

    @BeforeAll
    static void startRedis() throws IOException {
        REDIS.start();
    }

    @AfterAll
    static void stopRedis() throws IOException {
        REDIS.stop();
    }

    @Test
    void locksStartDrainAndRestartWithoutTransactions(CapturedOutput log) {
        assertThat(ClassUtils.isPresent("org.springframework.transaction.TransactionManager", null)).isFalse();
        try (ConfigurableApplicationContext context = start("--redislock.drain-timeout=1m")) {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            Sinks.Empty<Void> begun = Sinks.empty();
            Mono<Void> drainBegun = locks.withLock("probe", lock -> Mono.empty()).repeat().then().onErrorComplete();
            CompletableFuture<Void> draining = drainBegun.toFuture();
            CompletableFuture<String> work = locks.withLock("work", lock -> Mono.fromRunnable(begun::tryEmitEmpty)
                    .then(Mono.fromFuture(draining)).thenReturn("finished")).toFuture();
            begun.asMono().block(PATIENCE);
            assertThat(work).isNotDone();

            context.stop();
            context.start();

            assertThat(work).succeedsWithin(PATIENCE).isEqualTo("finished");
            assertThat(context.getBean(ReportController.class).build(7).block(PATIENCE)).isEqualTo("report:7");
            assertThat(locks.singleFlight("flight", Mono.empty(), lock -> Mono.just(1)).block(PATIENCE)).isOne();
        }
        assertThat(log).doesNotContain("NoClassDefFoundError", "Failed to stop", " ERROR ");
    }

    @Test
    void singleFlightCachesNeedSpringDataRedis() {
        assertThatThrownBy(() -> start("--redislock.single-flight-caches=*"))
                .hasMessageContaining("redislock.single-flight-caches needs Spring Data Redis");
    }

    private static ConfigurableApplicationContext start(String property) {
        return SpringApplication.run(Reports.class, "--spring.main.web-application-type=none", property,
                "--redislock.in-memory=false", "--redislock.command-timeout=30s",
                "--redislock.connection.url=redis://127.0.0.1:" + REDIS.ports().get(0));
    }
}
