package io.redislock.benchmarks.suites;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.redislock.benchmarks.clients.LockedApplication;
import io.redislock.benchmarks.clients.TransactionalApplication;
import io.redislock.benchmarks.results.Results;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.springframework.context.ConfigurableApplicationContext;

class AnnotationSuiteTest {

    @AutoClose
    private final EmbeddedRedis redis = EmbeddedRedis.start();

    @Test
    void eachContestantHasARate() {
        Results results = new Results(row -> { });

        new AnnotationSuite().run(new Bench(redis.uri(), 1, results, null));

        assertThat(results.rows()).filteredOn(row -> row.measure().equals("cycles")).hasSize(4);
    }

    @Test
    void theApplicationsObserveWhatTheirLabelsSay() {
        assertThat(meters()).contains("redislock.acquire", "redislock.lease", "lettuce SET")
                .doesNotContain("lettuce PTTL");
        assertThat(meters(AnnotationSuite.NO_COMMANDS)).contains("redislock.lease").doesNotContain("lettuce SET");
        assertThat(meters(AnnotationSuite.NO_LOCKS, AnnotationSuite.NO_LETTUCE)).contains("redislock.acquire")
                .noneMatch(name -> name.startsWith("lettuce") || name.equals("redislock.lease"));
    }

    @Test
    void theTransactionalApplicationLocks() {
        try (ConfigurableApplicationContext application = TransactionalApplication.start(redis.uri())) {
            assertThat(application.getBean(TransactionalApplication.class).book("7").block(Await.PATIENCE)).isTrue();
        }
    }

    private List<String> meters(String... properties) {
        try (ConfigurableApplicationContext application = LockedApplication.start(redis.uri(), properties)) {
            application.getBean(LockedApplication.class).charge("7").repeat(1).blockLast(Await.PATIENCE);
            return application.getBean(MeterRegistry.class).getMeters().stream().map(Meter::getId)
                    .map(id -> id.getName() + (id.getName().equals("lettuce") ? " " + id.getTag("db.operation") : ""))
                    .toList();
        }
    }
}
