package io.redislock.releases;

import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.scheduling.Trigger;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.SchedulingConfigurer;
import org.springframework.scheduling.concurrent.ConcurrentTaskScheduler;
import org.springframework.scheduling.config.ScheduledTaskHolder;
import org.springframework.scheduling.config.ScheduledTaskRegistrar;
import reactor.core.publisher.Mono;

/**
 * An application with a cron job. Each line on its standard input is a key, with which the job is triggered. When that
 * trigger has ended, the application answers how often the job has run for it.
 */
@EnableScheduling
@ImportAutoConfiguration(RedisLockAutoConfiguration.class)
public class JobPeer implements SchedulingConfigurer {

    private static final PrintStream REPLIES = System.out;
    private static final AtomicInteger RUNS = new AtomicInteger();
    private static volatile String key = "job";

    /** @param arguments the URI of Redis, and the cron */
    public static void main(String[] arguments) {
        System.setOut(System.err); // log output is no reply
        System.setProperty("redislock.connection.url", arguments[0]);
        System.setProperty("redislock.key-prefix", "app:");
        System.setProperty("cron", arguments[1]);
        ScheduledTaskHolder tasks =
                new AnnotationConfigApplicationContext(JobPeer.class, Job.class).getBean(ScheduledTaskHolder.class);
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            key = line;
            tasks.getScheduledTasks().forEach(task -> task.getTask().getRunnable().run());
        });
    }

    public static String key() {
        return key;
    }

    @Override
    public void configureTasks(ScheduledTaskRegistrar tasks) {
        tasks.setScheduler(new ConcurrentTaskScheduler(null) {
            @Override
            public @Nullable ScheduledFuture<?> schedule(Runnable task, Trigger trigger) {
                return null;
            }
        });
        ObservationRegistry triggers = ObservationRegistry.create();
        triggers.observationConfig().observationHandler(new ObservationHandler<>() {
            @Override
            public boolean supportsContext(Observation.Context context) {
                return true;
            }

            @Override
            public void onStop(Observation.Context context) {
                REPLIES.println(RUNS.getAndSet(0));
            }
        });
        tasks.setObservationRegistry(triggers);
    }

    static class Job {

        @Scheduled(cron = "${cron}", zone = "UTC")
        @Locked("T(io.redislock.releases.JobPeer).key()")
        public Mono<Integer> run() {
            return Mono.fromSupplier(RUNS::incrementAndGet);
        }
    }
}
