package io.redislock.benchmarks.suites;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Map;
import java.util.stream.Collectors;

import io.redislock.benchmarks.failover.FailoverEvent;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import org.junit.jupiter.api.Test;

class FailoverSuiteTest {

    private static Map<String, Double> measure(FailoverEvent event, Duration expiry) {
        Results results = new Results(row -> { });
        new FailoverSuite().measure(event, expiry, 1, results);
        return results.rows().stream().collect(Collectors.toMap(Row::measure, Row::value));
    }

    @Test
    void leasesSurviveADeadConnection() {
        Map<String, Double> measured = measure(FailoverEvent.DEAD_CONNECTION, Duration.ofSeconds(30));
        assertThat(measured).containsEntry("lost leases", 0.0).containsEntry("two holders", 0.0);
        assertThat(measured.get("new lock")).isPositive();
        assertThat(measured.get("waiter's news")).isPositive();
        assertThat(measured.get("holders' news")).isPositive();
    }

    @Test
    void lossOfTheDataIsToldToAllHolders() {
        Map<String, Double> measured = measure(FailoverEvent.EMPTY_RESTART, Duration.ofSeconds(6));
        assertThat(measured).containsEntry("lost leases", 100.0);
        assertThat(measured.get("last loss told")).isPositive();
    }
}
