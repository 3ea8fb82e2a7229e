package io.redislock.benchmarks.cron;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockingTaskExecutor;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/**
 * One process of {@link CronComparison}, which runs the same job under both libraries, each on its own scheduler. It
 * reads commands from its input, and prints each run with the tick that it was triggered for.
 */
@EnableScheduling
@Import(CronInstance.Jobs.class)
@ImportAutoConfiguration(RedisLockAutoConfiguration.class)
public class CronInstance {

    static final String OURS = "ours";
    static final String SHEDLOCK = "shedlock";
    static final String READY = "READY";
    static final String RUN = "RUN";
    static final String BY_HAND = "by-hand";
    static final String STALL = "stall";
    static final long PERIOD_MILLIS = 2000;

    private static final String CRON = "*/2 * * * * *";
    private static final Duration WORK = Duration.ofMillis(100);
    private static final Map<String, Long> LAST_TRIGGER = new ConcurrentHashMap<>();

    public static void main(String[] arguments) {
        ApplicationContext context =
                new SpringApplicationBuilder(CronInstance.class).web(WebApplicationType.NONE).run(arguments);
        Jobs jobs = context.getBean(Jobs.class);
        System.out.println(READY);
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines().forEach(command -> {
            if (command.equals(BY_HAND)) {
                jobs.ours().contextWrite(caller -> caller.put(BY_HAND, true)).onErrorComplete().subscribe();
                Schedulers.boundedElastic().schedule(() -> jobs.underShedLock(BY_HAND));
            } else {
                context.getBeansOfType(ThreadPoolTaskScheduler.class).values().forEach(CronInstance::stall);
            }
        });
        System.exit(0);
    }

    /** Another job occupies the scheduler until three quarters of the next period are over. */
    private static void stall(ThreadPoolTaskScheduler scheduler) {
        long tick = (System.currentTimeMillis() / PERIOD_MILLIS + 1) * PERIOD_MILLIS;
        scheduler.schedule(() -> sleep(Duration.ofMillis(tick + PERIOD_MILLIS * 3 / 4 - System.currentTimeMillis())),
                Instant.ofEpochMilli(tick - PERIOD_MILLIS / 8));
    }

    private static void sleep(Duration time) {
        Mono.delay(time.isNegative() ? Duration.ZERO : time).block();
    }

    @Bean
    static LettuceConnectionFactory connections(@Value("${redis}") String uri) {
        return new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(uri));
    }

    @Bean(OURS)
    static ThreadPoolTaskScheduler schedulerOfOurs() {
        return scheduler(OURS);
    }

    @Bean(SHEDLOCK)
    static ThreadPoolTaskScheduler schedulerOfShedLock() {
        return scheduler(SHEDLOCK);
    }

    private static ThreadPoolTaskScheduler scheduler(String library) {
        ThreadPoolTaskScheduler scheduler = new ThreadPoolTaskScheduler();
        scheduler.setTaskDecorator(task -> () -> {
            // A trigger in the last tenth of a period is an early one for the next tick.
            LAST_TRIGGER.put(library, (System.currentTimeMillis() + PERIOD_MILLIS / 10) / PERIOD_MILLIS);
            task.run();
        });
        return scheduler;
    }

    static class Jobs {

        private final LockingTaskExecutor shedLock;

        Jobs(LettuceConnectionFactory connections) {
            this.shedLock = new DefaultLockingTaskExecutor(new RedisLockProvider(connections));
        }

        @Scheduled(cron = CRON, zone = "UTC", scheduler = OURS)
        @Locked("'job'")
        public Mono<Long> ours() {
            return Mono.deferContextual(caller -> {
                System.out.println(RUN + " " + OURS + " " + (caller.hasKey(BY_HAND) ? BY_HAND : tickOf(OURS)));
                return Mono.delay(WORK);
            });
        }

        @Scheduled(cron = CRON, zone = "UTC", scheduler = SHEDLOCK)
        public void shedLock() {
            underShedLock(tickOf(SHEDLOCK));
        }

        void underShedLock(String cause) {
            Runnable work = () -> {
                System.out.println(RUN + " " + SHEDLOCK + " " + cause);
                sleep(WORK);
            };
            shedLock.executeWithLock(work, new LockConfiguration(Instant.now(), "job", Duration.ofSeconds(30),
                    Duration.ofMillis(PERIOD_MILLIS / 2)));
        }

        private static String tickOf(String library) {
            return String.valueOf(LAST_TRIGGER.get(library));
        }
    }
}
