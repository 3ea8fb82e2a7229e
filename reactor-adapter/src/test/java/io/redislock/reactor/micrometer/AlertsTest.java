package io.redislock.reactor.micrometer;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.binder.system.UptimeMetrics;
import io.micrometer.core.instrument.config.MeterFilter;
import io.micrometer.core.instrument.distribution.DistributionStatisticConfig;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

/** The manual's alerts and queries name what Prometheus really scrapes. {@code .ci/run alerts} tests when they fire. */
class AlertsTest {

    private static final Path ALERTS = Documentation.topFolder().resolve("docs/alerts.yml");
    private static final Pattern SELECTOR = Pattern.compile("((?:redislock|process)_\\w+)(?:\\{(.*?)})?");
    private static final Pattern REMEDY = Pattern.compile("runbook_url: ([^#\\s]+)#?(\\S*)");

    private final PrometheusMeterRegistry registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);

    @Test
    void everySeriesOfTheAlertsIsScrapedAfterALocksFirstUse() throws IOException {
        new UptimeMetrics().bindTo(registry);

        assertScraped(Files.readString(ALERTS).split("redislock-jobs")[0]); // the starter tests the meter of jobs
    }

    @Test
    void aHistogramProvidesTheSeriesForPercentilesOfTheWait() {
        registry.config().meterFilter(new MeterFilter() {
            @Override
            public DistributionStatisticConfig configure(Meter.Id id, DistributionStatisticConfig config) {
                return DistributionStatisticConfig.builder()
                        .percentilesHistogram(id.getName().equals("redislock.acquire")).build().merge(config);
            }
        });

        assertScraped(String.join("\n", Documentation.blocks("promql")));
    }

    @Test
    void everyMeterHasADescription() {
        assertThat(scrape()).filteredOn(line -> line.startsWith("# HELP")).isNotEmpty()
                .allMatch(line -> line.matches("# HELP \\w+ \\w.*"));
    }

    @Test
    void everyAlertLinksToItsRemedy() throws IOException {
        String rules = Files.readString(ALERTS);
        List<MatchResult> links = REMEDY.matcher(rules).results().toList();

        assertThat(links).hasSameSizeAs(rules.lines().filter(line -> line.contains("- alert:")).toList());
        for (MatchResult link : links) {
            assertThat(Files.readString(ALERTS.resolveSibling(link.group(1))))
                    .containsIgnoringCase("# " + link.group(2).replace('-', ' '));
        }
    }

    /** A label that a query excludes must exist too, or it is misspelled. */
    private void assertScraped(String queries) {
        List<String> scrape = scrape();
        assertThat(SELECTOR.matcher(queries).results()).isNotEmpty().allSatisfy(selector -> {
            String labels = selector.group(2) == null ? "" : selector.group(2).replace("!=", "=");
            assertThat(scrape).as(selector.group())
                    .anyMatch(line -> line.matches(selector.group(1) + "[{ ].*") && line.contains(labels));
        });
    }

    private List<String> scrape() {
        try (RedisClient client = RedisClient.create(RedisServer.shared().uri())) {
            ReactiveRedisLocks locks =
                    ReactiveRedisLocks.builder(client).listener(new MicrometerLockListener(registry)).build();
            locks.withLock(UUID.randomUUID().toString(), LockOptions.defaults().name("leader"), Mono::just)
                    .then(locks.close()).block(Await.PATIENCE);
        }
        return registry.scrape().lines().toList();
    }
}
