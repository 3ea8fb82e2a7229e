package io.redislock.reactor.topology.failover;

import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.topology.failover.SentinelOperator.ConfigFile;
import io.redislock.reactor.topology.failover.SentinelOperator.Cut;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The schedules that matter most, whatever the seeds draw. Each action makes the assertions of a SentinelFleet. */
@Tag("slow")
class ReconfiguredSentinelsTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final SentinelOperator operator = new SentinelOperator(deployment);

    @ParameterizedTest
    @EnumSource
    void aPrimaryThatWasMovedByHandIsLeftAlthoughItStaysUp(Cut cut) {
        operator.failOver();
        operator.move(false, true, cut);
    }

    @Test
    void sentinelsThatWereResetStillOutvoteAStray() {
        operator.returnAsStray(0, true);
    }

    @Test
    void anotherServerAtTheOldAddressIsLeftForALowerEpoch() {
        operator.failOver();
        operator.restartEverything(true);
    }

    @ParameterizedTest(name = "a reset hides its role: {0}")
    @ValueSource(booleans = {false, true})
    void sentinelsThatNameAReplicaFailNoCallAndLoseNoLock(boolean resets) {
        operator.restartSentinels(List.of(0, 1, 2), ConfigFile.NAMING_A_REPLICA, resets, true);
    }
}
