package io.redislock.benchmarks.cron;

import io.lettuce.core.RedisClient;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.cumulative.CumulativeCounter;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.benchmarks.cron.CronServers.Topology;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockingTaskExecutor;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.Advisor;
import org.springframework.aop.support.NameMatchMethodPointcutAdvisor;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Role;
import org.springframework.data.redis.connection.RedisClusterConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import reactor.core.publisher.Mono;

/**
 * One process of {@link CronComparison}, which runs a job under one of the libraries. It reads commands from its input,
 * and prints each run with the tick that it was triggered for.
 */
@EnableScheduling
public class CronInstance {

    enum Library { OURS, SHEDLOCK }

    static final String READY = "READY";
    static final String RUN = "RUN ";
    static final String MISSED = "MISSED ";
    /** After this command, a winner prints {@link #HELD_UP} and waits for any other command. */
    static final String HOLD_UP = "hold-up";
    static final String HELD_UP = "HELD-UP";
    static final long PERIOD_MILLIS = 5000;

    private static final Topology TOPOLOGY = Topology.valueOf(System.getProperty("topology", "STANDALONE"));
    private static final List<String> URIS = List.of(System.getProperty("redis", "").split(" "));
    private static final boolean STANDBY = Boolean.getBoolean("standby");
    /** The standby is ahead, so that it is the first to compete for each tick. */
    private static final Clock CLOCK = Clock.offset(Clock.systemUTC(), Duration.ofMillis(STANDBY ? 100 : 0));
    private static final Duration WORK = Duration.ofMillis(100);

    private static volatile CompletableFuture<Boolean> gate = CompletableFuture.completedFuture(true);
    private static volatile long lastTrigger;

    public static void main(String[] arguments) {
        Class<?> library = Library.valueOf(arguments[0]) == Library.OURS ? WithOurs.class : WithShedLock.class;
        new SpringApplicationBuilder(CronInstance.class, library).web(WebApplicationType.NONE)
                .properties("redislock.key-prefix=").run();
        System.out.println(READY);
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines().forEach(command -> {
            gate.complete(true);
            if (command.equals(HOLD_UP)) {
                gate = new CompletableFuture<>();
            }
        });
        System.exit(0);
    }

    private static Mono<Boolean> passGate() {
        CompletableFuture<Boolean> present = gate;
        if (!present.isDone()) {
            System.out.println(HELD_UP);
        }
        return Mono.fromFuture(present, true);
    }

    private static Mono<Long> work() {
        System.out.println(RUN + lastTrigger);
        return Mono.delay(WORK);
    }

    @Bean
    static ThreadPoolTaskScheduler taskScheduler() {
        ThreadPoolTaskScheduler scheduler = new ThreadPoolTaskScheduler();
        scheduler.setClock(CLOCK);
        scheduler.setTaskDecorator(task -> () -> {
            // A trigger in the last tenth of a period is an early one for the next tick.
            lastTrigger = (CLOCK.millis() + PERIOD_MILLIS / 10) / PERIOD_MILLIS;
            task.run();
        });
        return scheduler;
    }

    @Bean
    static LettuceConnectionFactory connections() {
        return TOPOLOGY == Topology.CLUSTER
                ? new LettuceConnectionFactory(new RedisClusterConfiguration(
                        URIS.stream().map(uri -> URI.create(uri).getAuthority()).toList()))
                : new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(URIS.get(0)));
    }

    @Import(LockedJob.class)
    @ImportAutoConfiguration(RedisLockAutoConfiguration.class)
    static class WithOurs {

        @Bean
        @ConditionalOnProperty(name = "topology", havingValue = "REDLOCK")
        static ReactiveRedisLocks redlock() {
            return ReactiveRedisLocks.redlock(URIS.stream().map(RedisClient::create).toList());
        }

        @Bean
        @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
        static Advisor betweenClaimAndLock() {
            MethodInterceptor advice = call -> {
                Mono<?> locked = (Mono<?>) Objects.requireNonNull(call.proceed());
                return STANDBY ? Mono.empty() : Mono.defer(CronInstance::passGate).then(locked);
            };
            NameMatchMethodPointcutAdvisor advisor = new NameMatchMethodPointcutAdvisor(advice);
            advisor.setClassFilter(LockedJob.class::equals);
            advisor.setMappedName("run");
            advisor.setOrder(0);
            return advisor;
        }

        /** A miss is counted when the next tick is due, or up to a command timeout later. */
        @Bean
        static MeterRegistry meters() {
            return new SimpleMeterRegistry() {
                @Override
                protected Counter newCounter(Meter.Id id) {
                    return !"missed".equals(id.getTag("outcome")) ? super.newCounter(id) : new CumulativeCounter(id) {
                        @Override
                        public void increment(double amount) {
                            System.out.println(MISSED + (CLOCK.millis() - PERIOD_MILLIS * 3 / 4) / PERIOD_MILLIS);
                        }
                    };
                }
            };
        }
    }

    static class LockedJob {

        @Scheduled(cron = "${cron}", zone = "UTC")
        @Locked("'job'")
        public Mono<Long> run() {
            return work();
        }
    }

    static class WithShedLock {

        private final LockingTaskExecutor shedLock;

        WithShedLock(LettuceConnectionFactory connections) {
            this.shedLock = new DefaultLockingTaskExecutor(new RedisLockProvider(connections));
        }

        @Scheduled(cron = "${cron}", zone = "UTC")
        public void run() {
            if (!STANDBY) {
                Runnable job = () -> passGate().then(Mono.defer(CronInstance::work)).block();
                shedLock.executeWithLock(job, new LockConfiguration(Instant.now(), "job",
                        Duration.ofMillis(PERIOD_MILLIS * 4 / 5), Duration.ofMillis(PERIOD_MILLIS / 2)));
            }
        }
    }
}
