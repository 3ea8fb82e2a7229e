package io.redislock.reactor.internal.waiting;

import java.time.Duration;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

/** The process that had the lock last lets the others go first. For runs and pauses see {@link ProcessFairnessTest}. */
class ProcessFairnessTurnsTest {

    private static final long ROUND_TRIP = Duration.ofNanos(100_000).toNanos();
    private static final long LONGEST = ProcessFairness.LONGEST_GIVING_WAY.toNanos();
    private static final long TURN = Duration.ofMillis(20).toNanos();

    private final ProcessFairness run = new ProcessFairness(0);

    @Test
    void whoSeesNobodyElseDoesNotGiveWay() {
        run.acquired(0, false);

        assertThat(run.giveWayNanos(TURN, ROUND_TRIP)).isZero();
    }

    @Test
    void whoJustHadTheLockGivesWayLongest() {
        run.acquired(0, false);
        run.handedOn(TURN);
        run.heldElsewhere(true);

        assertThat(run.giveWayNanos(TURN, ROUND_TRIP)).isEqualTo(LONGEST - ROUND_TRIP);
    }

    @Test
    void eachHolderWhoTookATurnHalvesIt() {
        run.acquired(0, false);
        run.heldElsewhere(true);
        run.heldElsewhere(true);

        assertThat(run.giveWayNanos(10 * TURN, ROUND_TRIP)).isEqualTo(LONGEST / 4 - ROUND_TRIP);
    }

    @Test
    void holdersWhoHandTheLockOnAmongThemselvesCountAsOneTurn() {
        run.acquired(0, false);
        for (int i = 0; i < 100; i++) {
            run.heldElsewhere(true);
        }

        assertThat(run.giveWayNanos(TURN, ROUND_TRIP)).isEqualTo(LONGEST / 2 - ROUND_TRIP);
    }

    @Test
    void whoHasWaitedForManyTurnsGivesWayToNobody() {
        run.acquired(0, false);
        for (int i = 0; i < 100; i++) {
            run.heldElsewhere(true);
        }

        assertThat(run.giveWayNanos(100 * TURN, ROUND_TRIP)).isZero();
    }

    @Test
    void whoIsFarFromRedisDoesNotGiveWay() {
        run.acquired(0, false);
        run.heldElsewhere(true);

        assertThat(run.giveWayNanos(TURN, 2 * LONGEST)).isZero();
    }

    @Test
    void whoHadTheLockAgainBeginsAnew() {
        run.acquired(0, false);
        run.heldElsewhere(true);
        run.acquired(TURN, false);

        assertThat(run.giveWayNanos(2 * TURN, ROUND_TRIP)).isZero();
    }
}
