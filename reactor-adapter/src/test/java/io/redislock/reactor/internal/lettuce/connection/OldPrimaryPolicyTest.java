package io.redislock.reactor.internal.lettuce.connection;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.lettuce.connection.OldPrimaryPolicy.Decision;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class OldPrimaryPolicyTest {

    private static final SocketAddress A = InetSocketAddress.createUnresolved("a", 6379);
    private static final SocketAddress B = InetSocketAddress.createUnresolved("b", 6379);
    private static final SocketAddress C = InetSocketAddress.createUnresolved("c", 6379);

    private OldPrimaryPolicy detector = new OldPrimaryPolicy(3, 5);
    private SocketAddress inUse = A;

    @Test
    void onlyAHigherEpochCausesAQueryForTheAddress() {
        assertThat(detector.evaluateSentinelEpoch(0, 4, A, 5)).isEqualTo(Decision.STAY);
        assertThat(detector.evaluateSentinelEpoch(1, 5, A, 5)).isEqualTo(Decision.STAY);
        assertThat(detector.evaluateSentinelEpoch(2, 6, A, 5)).isEqualTo(Decision.QUERY_ADDRESS);
        assertThat(detector.evaluateSentinelEpoch(2, 6, A, 5)).as("until it is answered")
                .isEqualTo(Decision.QUERY_ADDRESS);
    }

    @Test
    void aConnectionThatHasFoundTheNewPrimaryStays() {
        inUse = B;

        assertThat(poll(0, 6, B)).isEqualTo(Decision.STAY);
        assertThat(detector.evaluateSentinelEpoch(1, 6, B, 5)).isEqualTo(Decision.STAY);
    }

    @Test
    void aReplacedPrimaryIsLeftThreeTimesForEachFailover() {
        assertThat(Stream.generate(() -> poll(0, 6, B)).limit(5))
                .containsExactly(Decision.DISCONNECT, Decision.DISCONNECT, Decision.DISCONNECT, Decision.GIVE_UP,
                        Decision.STAY);
        assertThat(poll(0, 7, C)).isEqualTo(Decision.DISCONNECT);
    }

    @Test
    void aConnectionThatWasDownDuringTheFailoverIsLeftWhenItReturnsToTheOldPrimary() {
        poll(0, 5, A);
        inUse = null;
        assertThat(poll(0, 6, B)).isEqualTo(Decision.STAY);

        inUse = A;
        assertThat(poll(0, 6, B)).isEqualTo(Decision.DISCONNECT);
    }

    @Test
    void aConnectionThatWentByALaterEpochMayReturn() {
        poll(0, 6, B);

        assertThat(detector.evaluateSentinelEpoch(0, 6, A, 7)).isEqualTo(Decision.STAY);
    }

    @Test
    void anAddressThatALaterFailoverHasOvertakenIsIgnored() {
        detector.evaluateSentinelEpoch(0, 6, A, 5);
        poll(1, 7, C);

        assertThat(detector.decideWhetherToDisconnect(6, List.of(A), A)).isEqualTo(Decision.STAY);
        assertThat(poll(1, 7, C)).isEqualTo(Decision.DISCONNECT);
    }

    @Test
    void withoutAKnownEpochTheFirstReportIsNoFailover() {
        detector = new OldPrimaryPolicy(3, -1);

        assertThat(poll(0, 9, B)).isEqualTo(Decision.STAY);
        assertThat(poll(0, 10, B)).isEqualTo(Decision.DISCONNECT);
    }

    @Test
    void lowerEpochsCountOnceAllSentinelsHaveThem() {
        poll(0, 0, A);
        poll(1, 0, A);
        assertThat(poll(1, 1, B)).isEqualTo(Decision.STAY);

        poll(2, 1, A);
        assertThat(poll(1, 2, B)).isEqualTo(Decision.DISCONNECT);
    }

    @Test
    void theConnectionFollowsTheHighestEpochHoweverTheSentinelsLag() {
        for (int seed = 0; seed < 200; seed++) {
            Random random = new Random(seed);
            List<SocketAddress> primaryByEpoch = random.ints(101, 0, 3).mapToObj(List.of(A, B, C)::get).toList();
            int[] epochs = new int[3];
            int highest = 0;
            detector = new OldPrimaryPolicy(epochs.length, 0);
            inUse = primaryByEpoch.get(0);
            for (int round = 0; round < 100; round++) {
                int sentinel = random.nextInt(epochs.length);
                epochs[sentinel] += random.nextInt(2);
                highest = Math.max(highest, epochs[sentinel]);
                SocketAddress primary = primaryByEpoch.get(highest);

                assertThat(poll(sentinel, epochs[sentinel], primaryByEpoch.get(epochs[sentinel])))
                        .as("seed %d, round %d", seed, round)
                        .isEqualTo(primary.equals(inUse) ? Decision.STAY : Decision.DISCONNECT);
                inUse = primary;
            }
        }
    }

    private Decision poll(int sentinel, long epoch, SocketAddress primary) {
        Decision decision = detector.evaluateSentinelEpoch(sentinel, epoch, inUse, 0);
        return decision == Decision.QUERY_ADDRESS ? detector.decideWhetherToDisconnect(epoch, List.of(primary), inUse)
                : decision;
    }
}
