package io.redislock.spring.boot.internal.leader;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.Locale;
import org.springframework.beans.factory.BeanFactory;

/** The meters of leaders, tagged like those of cron jobs. Load this class only if Micrometer is present. */
final class LeaderMeters {

    private LeaderMeters() {
    }

    static void register(BeanFactory beans, Candidacy candidacy) {
        MeterRegistry registry = beans.getBeanProvider(MeterRegistry.class).getIfUnique();
        if (registry == null) {
            return;
        }
        String task = candidacy.method().name();
        Gauge.builder("redislock.leader", candidacy, own -> own.isLeading() ? 1 : 0)
                .description("1 while this instance runs the work of a leader").tag("task", task).register(registry);
        for (Candidacy.Outcome outcome : Candidacy.Outcome.values()) {
            candidacy.onTermEnded(outcome, Counter.builder("redislock.leader.terms")
                    .description("Terms of a leader that have ended on this instance, by their outcome")
                    .tag("task", task).tag("outcome", outcome.name().toLowerCase(Locale.ROOT))
                    .register(registry)::increment);
        }
    }
}
