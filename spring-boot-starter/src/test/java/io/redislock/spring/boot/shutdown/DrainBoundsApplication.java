package io.redislock.spring.boot.shutdown;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationListener;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The application of {@link DrainBoundsTest}. It prints each piece of work that begins or finishes. */
@EnableScheduling
@Import(DrainBoundsApplication.Jobs.class)
@ImportAutoConfiguration(RedisLockAutoConfiguration.class)
class DrainBoundsApplication {

    static final String AWAITING_SIGNAL = "The work awaits the signal";

    private static final CompletableFuture<Void> SIGNALLED = new CompletableFuture<>();
    private static final CompletableFuture<Void> CRON_BEGUN = new CompletableFuture<>();

    enum Scenario {
        ENDLESS_STREAMS, UNSTOPPABLE, LONG_WORK, CHOSEN_TIMEOUT, SLOW_SPRING
    }

    public static void main(String[] args) throws InterruptedException {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> SIGNALLED.complete(null)));
        new SpringApplicationBuilder(DrainBoundsApplication.class).web(WebApplicationType.NONE).run(args);
        Thread.sleep(Duration.ofMinutes(3).toMillis());
    }

    @Bean
    static LettuceConnectionFactory connectionFactory(@Value("${redis}") String uri) {
        return new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(uri));
    }

    @Bean
    static ApplicationListener<ContextClosedEvent> slowToStop(@Value("${scenario}") Scenario scenario) {
        return closed -> Mono.delay(Duration.ofSeconds(scenario == Scenario.SLOW_SPRING ? 13 : 0)).block();
    }

    @Bean
    static ApplicationRunner work(ReactiveRedisLocks locks, @Value("${scenario}") Scenario scenario) {
        LockOptions finishing = locks.defaults().finishOnCancel();
        Flux<?> work = switch (scenario) {
            case ENDLESS_STREAMS -> Flux.merge(locks.withLockMany("stream", lock -> Flux.never()),
                    Flux.usingWhen(locks.acquireOrFail("own"), lock -> Flux.never(), RedisLock::release),
                    RedisLock.usingWhenMany(locks.acquireOrFail("helper"), lock -> Flux.never()),
                    locks.withLockMany("consumer", lock -> Flux.interval(Duration.ofMillis(400))
                            .flatMap(id -> locks.withLock("message" + id, message -> step("message", 1)))));
            case UNSTOPPABLE -> Flux.usingWhen(locks.acquireOrFail("relay"),
                    lock -> Flux.interval(Duration.ofSeconds(1)), RedisLock::release);
            case LONG_WORK -> Flux.merge(locks.withLock("payment", lock -> afterSignal("payment", 8)),
                    locks.withLockMany("export", finishing, lock -> afterSignal("export", 8)));
            case CHOSEN_TIMEOUT -> locks.withLockMany("export", lock -> afterSignal("export", 8));
            case SLOW_SPRING -> locks.withLock("stuck", lock -> Mono.never()).flux();
        };
        return arguments -> {
            work.onErrorComplete().subscribe();
            (scenario == Scenario.LONG_WORK ? Mono.fromFuture(CRON_BEGUN) : Mono.empty())
                    .then(Mono.delay(Duration.ofSeconds(1))).block();
            System.out.println(AWAITING_SIGNAL);
        };
    }

    private static Mono<Long> step(String name, int seconds) {
        return Mono.delay(Duration.ofSeconds(seconds)).doOnSubscribe(begun -> System.out.println("Begun: " + name))
                .doOnNext(over -> System.out.println("Finished: " + name));
    }

    private static Mono<Long> afterSignal(String name, int seconds) {
        return Mono.fromFuture(SIGNALLED, true).then(step(name, seconds));
    }

    static class Jobs {

        @Scheduled(cron = "${cron:-}")
        @Locked(value = "'cron'", skipIfBusy = true, atLeast = "500ms")
        public Flux<Long> cron() {
            CRON_BEGUN.complete(null);
            return afterSignal("cron", 15).flux();
        }

        @Scheduled(initialDelay = 0)
        @Locked("'listener'")
        public Flux<Long> listen() {
            return Flux.never();
        }
    }
}
