package io.redislock.simulation;

import static io.redislock.simulation.EventLoop.MILLI;
import static io.redislock.simulation.EventLoop.NEVER;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.simulation.EventLoop.Lane;
import io.redislock.simulation.Scenario.Feature;
import io.redislock.test.internal.ModelServer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Without tracking, every waiter keeps its retry schedule. That must not take a process past the queue. */
@Tag("slow")
class PubSubTurnsTest {

    private static final LockOptions WAIT = LockOptions.defaults().jitter(0).waitAtMost(Duration.ofMinutes(1));

    /** The seed decides which process is nearer to the server. */
    static IntStream seeds() {
        return IntStream.range(0, 10);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void callerThatComesBackWhileItsProcessJoinsTheQueueOvertakesNobody(int seed) {
        World world = new World(seed, new Scenario(Scenario.Shape.MIXED, Set.of(Feature.NO_TRACKING, Feature.PUB_SUB),
                Set.of(), 2, NEVER, 2 * MILLI, 0, WAIT.expiry()));
        world.servers.add(new ModelServer(() -> world.loop.now() / MILLI * MILLI));
        Dice dice = new Dice(seed);
        StringBuilder order = new StringBuilder();
        List<Throwable> errors = new ArrayList<>();
        for (int number : List.of(1, 2)) {
            Instance instance = new Instance(world, number, dice.split());
            world.instances.add(instance);
            for (int caller = 0; caller < 2; caller++) {
                instance.machine.after(10 * number * MILLI, Lane.APPLICATION, () -> instance.locks
                        .withLock("key", WAIT, lock -> {
                            order.append(number);
                            return instance.machine.sleep(500 * MILLI, Lane.NETWORK);
                        }).repeat().subscribe(null, errors::add));
            }
        }

        world.loop.runFor(10_000 * MILLI);

        assertThat(errors).isEmpty();
        assertThat(order.toString()).startsWith("12".repeat(9));
    }
}
