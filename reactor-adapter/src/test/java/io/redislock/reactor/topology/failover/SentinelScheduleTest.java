package io.redislock.reactor.topology.failover;

import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.topology.failover.SentinelOperator.ConfigFile;
import io.redislock.reactor.topology.failover.SentinelOperator.Cut;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Runs every action of the {@link SentinelOperator}, in an order and with choices that a seed decides.
 * {@code -Dschedules=N} draws that many fresh seeds, and {@code -Dseed=} repeats one.
 */
@Tag("thorough")
class SentinelScheduleTest {

    private enum Action {
        FAILOVER, CRASH, RESET, MONITOR_AGAIN, RESTART_SENTINELS, STRAY, MOVE, RESTART_EVERYTHING, CUT
    }

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final StringBuilder history = new StringBuilder();
    private Random random;

    static LongStream seeds() {
        Long given = Long.getLong("seed");
        Integer fresh = Integer.getInteger("schedules");
        return given != null ? LongStream.of(given) : fresh != null ? new Random().longs(fresh) : LongStream.of(1, 2);
    }

    @ParameterizedTest(name = "seed {0}")
    @MethodSource("seeds")
    void instancesFollowAgreeingSentinelsAndKeepAHealthyPrimary(long seed) {
        random = new Random(new SplittableRandom(seed).nextLong()); // Close seeds would begin alike.
        List<Action> actions = new ArrayList<>(List.of(Action.values()));
        actions.addAll(List.of(Action.RESTART_SENTINELS, Action.RESTART_SENTINELS, Action.MOVE));
        Collections.shuffle(actions, random);
        SentinelOperator operator = new SentinelOperator(deployment);

        for (Action action : actions) {
            history.append('\n').append(action);
            try {
                prepare(action, operator).run();
            } catch (AssertionError | RuntimeException failure) {
                throw new AssertionError(failure + ", with -Dseed=" + seed + " after:" + history, failure);
            }
        }
    }

    /** The fixed seeds draw neither of these. The crash raises the epoch, which makes the first files stale. */
    @Test
    void instancesIgnoreStaleFilesThatNameAServerWhichReturnedAsAReplica() {
        SentinelOperator operator = new SentinelOperator(deployment);

        operator.crash(false);
        operator.restartSentinels(List.of(0, 1), ConfigFile.STALE, false, true);
        operator.restartSentinels(List.of(0, 1, 2), ConfigFile.STALE, false, true);
    }

    private Runnable prepare(Action action, SentinelOperator operator) {
        return switch (action) {
            case FAILOVER -> operator::failOver;
            case CRASH -> () -> operator.crash(maybe());
            case RESET -> () -> operator.reset(someSentinels(), maybe());
            case MONITOR_AGAIN -> () -> operator.monitorAgain(anyOf(Cut.values()));
            case RESTART_SENTINELS ->
                    () -> operator.restartSentinels(someSentinels(), anyOf(ConfigFile.values()), maybe(), maybe());
            case STRAY -> () -> operator.returnAsStray(anyOf(0, 1, 2), maybe());
            case MOVE -> () -> operator.move(maybe(), maybe(), anyOf(Cut.values()));
            case RESTART_EVERYTHING -> () -> operator.restartEverything(maybe());
            case CUT -> () -> operator.cut(maybe());
        };
    }

    private List<Integer> someSentinels() {
        return maybe() ? List.of(0, 1, 2) : anyOf(List.of(0), List.of(2), List.of(0, 1), List.of(1, 2));
    }

    private boolean maybe() {
        return anyOf(false, true);
    }

    @SafeVarargs
    private <T> T anyOf(T... choices) {
        T choice = choices[random.nextInt(choices.length)];
        history.append(' ').append(choice);
        return choice;
    }
}
