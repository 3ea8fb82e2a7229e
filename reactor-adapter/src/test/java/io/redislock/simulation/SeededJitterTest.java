package io.redislock.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("slow")
@Tag("versions")
class SeededJitterTest {

    @ParameterizedTest(name = "jitter {0}, retry {1}")
    @CsvSource({"0, 1", "0.5, 0", "0.5, 1", "0.5, 3", "1, 1"})
    void drawsTheSameDelaysAsReactor(double jitter, int retry) {
        assertThat(Set.copyOf(delays(machine(1), jitter, retry)))
                .isEqualTo(Set.copyOf(delays(TimeSource.SYSTEM, jitter, retry)));
    }

    @Test
    void seedDecidesTheirOrder() {
        assertThat(delays(machine(1), 1, 1)).isEqualTo(delays(machine(1), 1, 1)).isNotEqualTo(delays(machine(2), 1, 1));
    }

    private static TimeSource machine(long seed) {
        return new SimulatedMachine(new SimulationLoop(), new SeededRandom(seed), true);
    }

    /** There are at most ten different ones, so the chance of missing one is below 1e-20. */
    private static List<Duration> delays(TimeSource time, double jitter, int retry) {
        LockOptions options = LockOptions.defaults().retry(5, Duration.ofMillis(4))
                .maxRetryDelay(Duration.ofMillis(14)).jitter(jitter);
        return Stream.generate(() -> Backoff.delay(time, options, retry)).limit(500).toList();
    }
}
