package io.redislock.spring.boot.internal.jobs;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;

/**
 * The meters of cron jobs. Load this class only if Micrometer is present.
 *
 * <p>The start of a run has a meter of its own, because no scrape sees the outcome of a run that ends with its process.
 * The job's name is in the tag {@code task}, since Prometheus has a label {@code job} of its own.
 */
record TickCounters(MeterRegistry registry) {

    static @Nullable TickCounters find(BeanFactory beans) {
        MeterRegistry registry = beans.getBeanProvider(MeterRegistry.class).getIfUnique();
        return registry == null ? null : new TickCounters(registry);
    }

    /** Registers the counters in advance. If a counter first appeared at 1, Prometheus would see no increase. */
    void startAtZero(String job) {
        starts(job);
        for (TickOutcome outcome : TickOutcome.values()) {
            counter(job, outcome);
        }
    }

    void countStart(String job) {
        starts(job).increment();
    }

    void count(String job, TickOutcome outcome) {
        counter(job, outcome).increment();
    }

    private Counter starts(String job) {
        return Counter.builder("redislock.ticks.started")
                .description("Ticks of a cron job whose work has begun on this instance")
                .tag("task", job).register(registry);
    }

    private Counter counter(String job, TickOutcome outcome) {
        return Counter.builder("redislock.ticks").description("Ticks of a cron job, by their outcome on this instance")
                .tag("task", job).tag("outcome", outcome.name().toLowerCase(Locale.ROOT)).register(registry);
    }
}
