package io.redislock.simulation;

import static io.redislock.simulation.SimulationLoop.MILLI;
import static io.redislock.simulation.SimulationLoop.NEVER;
import static io.redislock.simulation.SimulationLoop.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.simulation.Call.Form;
import io.redislock.test.internal.InMemoryRedisServer;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The rules excuse no more than the manual allows. Times are in milliseconds. */
class CallRulesTest {

    private static final LockOptions ONE_RETRY = LockOptions.defaults().jitter(0).retry(1, Duration.ofSeconds(2))
            .commandTimeout(Duration.ofMillis(100));

    private final SimulatedWorld world = new SimulatedWorld(1,
            new Scenario(Scenario.Shape.MIXED, Set.of(), Set.of(), 1, NEVER, MILLI, 0, ONE_RETRY.expiry()));

    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "an outage lengthens a nested wait, WITH_LOCK, , DISCONNECT, 9000, 3500, false",
        "by no more than the retry delays, WITH_LOCK, , DISCONNECT, 9000, 4500, true",
        "by no more than its own length, WITH_LOCK, , DISCONNECT, 500, 3000, true",
        "not beyond waitAtMost, WITH_LOCK, 3000, DISCONNECT, 9000, 3500, true",
        "not for a call that is not nested, , , DISCONNECT, 9000, 3500, true",
        "not for a leader's call, LEADER, , DISCONNECT, 9000, 3500, true",
        "other faults do not, WITH_LOCK, , LOST_MESSAGES, 9000, 3500, true"})
    void waitEndsInTime(String name, Form outerForm, Long waitAtMost, Fault fault, long lasts, long ends,
            boolean tooLate) {
        world.servers.add(new InMemoryRedisServer(world.loop::now));
        SimulatedInstance instance = new SimulatedInstance(world, 1, new SeededRandom(1));
        Call outer = outerForm == null ? null : new Call(instance, outerForm, List.of("outer"), ONE_RETRY, null);
        Call call = new Call(instance, Form.WITH_LOCK, List.of("key"),
                waitAtMost == null ? ONE_RETRY : ONE_RETRY.waitAtMost(Duration.ofMillis(waitAtMost)), outer);
        world.history.begin(call);
        world.loop.runFor(3 * SECOND / 2);
        world.history.fault(fault, instance, null, lasts * MILLI);
        call.ended = ends * MILLI;

        new CallRules(world.scenario, world.history).check();

        assertThat(world.history.violations.keySet()).isEqualTo(tooLate ? Set.of(Rule.ENDS_IN_TIME) : Set.of());
    }
}
