package io.redislock.benchmarks.suites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.CounterLoad;
import io.redislock.benchmarks.load.GrantLoad;
import java.util.List;
import org.junit.jupiter.api.Test;

class CounterSuiteTest {

    private final List<CounterLoad.Turn> processes = List.of(
            new CounterLoad.Turn(new GrantLoad(100, 7), 30), new CounterLoad.Turn(new GrantLoad(50, 9), 12));

    @Test
    void aTurnHasTheSumOfTheRatesAndTheWorstOfTheWaits() {
        assertThat(CounterSuite.total(LockLibrary.POLLING, processes, 42)).isEqualTo(new GrantLoad(150, 9));
    }

    @Test
    void aLostUpdateFailsTheRun() {
        assertThatIllegalStateException().isThrownBy(() -> CounterSuite.total(LockLibrary.POLLING, processes, 41))
                .withMessage("The counter of polling is 41 after 42 increments");
    }
}
