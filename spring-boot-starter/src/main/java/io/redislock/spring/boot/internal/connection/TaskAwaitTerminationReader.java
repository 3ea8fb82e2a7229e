package io.redislock.spring.boot.internal.connection;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.closing.DefaultDrainTimeoutLimit;
import java.time.Duration;
import java.util.Comparator;
import java.util.stream.Stream;

import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.Environment;

/**
 * Reads from Spring Boot's properties how long the application wants to wait for its tasks at shutdown. Spring Boot's
 * executors wait only when they are destroyed, which is after the Redis connection has stopped. The locks therefore
 * wait for running work themselves, and use this period as their drain timeout. Without one, the timeout of a
 * shutdown phase caps their default.
 */
public final class TaskAwaitTerminationReader {

    /** Spring Boot's default for {@code spring.lifecycle.timeout-per-shutdown-phase}. */
    private static final Duration DEFAULT_SHUTDOWN_PHASE_TIMEOUT = Duration.ofSeconds(30);

    private TaskAwaitTerminationReader() {
    }

    public static void applyTo(ReactiveRedisLocks.Builder builder, Environment environment) {
        ((DefaultDrainTimeoutLimit) builder).limitDefaultDrainTimeout(readPhaseTimeout(Binder.get(environment)));
        Duration awaited = readAwaitTerminationPeriod(environment);
        if (!awaited.isZero()) {
            builder.drainTimeout(awaited);
        }
    }

    private static Duration readPhaseTimeout(Binder binder) {
        return binder.bind("spring.lifecycle.timeout-per-shutdown-phase", Duration.class)
                .orElse(DEFAULT_SHUTDOWN_PHASE_TIMEOUT);
    }

    public static Duration readAwaitTerminationPeriod(Environment environment) {
        Binder binder = Binder.get(environment);
        return Stream.of("spring.task.scheduling.shutdown", "spring.task.execution.shutdown")
                .filter(prefix -> binder.bind(prefix + ".await-termination", Boolean.class).orElse(false))
                .map(prefix -> binder.bind(prefix + ".await-termination-period", Duration.class)
                        .orElseGet(() -> readPhaseTimeout(binder)))
                .filter(period -> !period.isNegative())
                .max(Comparator.naturalOrder())
                .orElse(Duration.ZERO);
    }
}
