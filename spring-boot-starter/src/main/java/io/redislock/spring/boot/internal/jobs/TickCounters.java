package io.redislock.spring.boot.internal.jobs;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;

/** The meter {@code redislock.ticks}. Load this class only if Micrometer is present. */
record TickCounters(MeterRegistry registry) {

    static @Nullable TickCounters find(BeanFactory beans) {
        MeterRegistry registry = beans.getBeanProvider(MeterRegistry.class).getIfUnique();
        return registry == null ? null : new TickCounters(registry);
    }

    /** A counter that first appeared with a tick would show no increase for it. */
    void startAtZero(String job) {
        for (TickOutcome outcome : TickOutcome.values()) {
            counter(job, outcome);
        }
    }

    void count(String job, TickOutcome outcome) {
        counter(job, outcome).increment();
    }

    /** Prometheus has a label {@code job} of its own. */
    private Counter counter(String job, TickOutcome outcome) {
        return Counter.builder("redislock.ticks").description("Ticks of a cron job, by their outcome on this instance")
                .tag("task", job).tag("outcome", outcome.name().toLowerCase(Locale.ROOT)).register(registry);
    }
}
