package io.redislock.reactor.internal.lettuce.connection;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.lettuce.connection.FailoverDetector.Step;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class FailoverDetectorTest {

    private static final SocketAddress A = InetSocketAddress.createUnresolved("a", 6379);
    private static final SocketAddress B = InetSocketAddress.createUnresolved("b", 6379);
    private static final SocketAddress C = InetSocketAddress.createUnresolved("c", 6379);

    private FailoverDetector detector = new FailoverDetector(3, 5);
    private SocketAddress inUse = A;

    @Test
    void onlyAHigherEpochIsWorthASecondQuestion() {
        assertThat(detector.onEpoch(0, 4, A, 5)).isEqualTo(Step.STAY);
        assertThat(detector.onEpoch(1, 5, A, 5)).isEqualTo(Step.STAY);
        assertThat(detector.onEpoch(2, 6, A, 5)).isEqualTo(Step.ASK_FOR_ADDRESS);
        assertThat(detector.onEpoch(2, 6, A, 5)).as("until it is answered").isEqualTo(Step.ASK_FOR_ADDRESS);
    }

    @Test
    void aConnectionThatHasFoundTheNewPrimaryStays() {
        inUse = B;

        assertThat(poll(0, 6, B)).isEqualTo(Step.STAY);
        assertThat(detector.onEpoch(1, 6, B, 5)).isEqualTo(Step.STAY);
    }

    @Test
    void aReplacedPrimaryIsLeftThreeTimesForEachFailover() {
        assertThat(Stream.generate(() -> poll(0, 6, B)).limit(5))
                .containsExactly(Step.LEAVE, Step.LEAVE, Step.LEAVE, Step.GIVE_UP, Step.STAY);
        assertThat(poll(0, 7, C)).isEqualTo(Step.LEAVE);
    }

    @Test
    void aConnectionThatWasDownDuringTheFailoverIsLeftWhenItReturnsToTheOldPrimary() {
        poll(0, 5, A);
        inUse = null;
        assertThat(poll(0, 6, B)).isEqualTo(Step.STAY);

        inUse = A;
        assertThat(poll(0, 6, B)).isEqualTo(Step.LEAVE);
    }

    @Test
    void aConnectionThatWentByALaterEpochMayReturn() {
        poll(0, 6, B);

        assertThat(detector.onEpoch(0, 6, A, 7)).isEqualTo(Step.STAY);
    }

    @Test
    void anAddressThatALaterFailoverHasOvertakenIsIgnored() {
        detector.onEpoch(0, 6, A, 5);
        poll(1, 7, C);

        assertThat(detector.onAddress(6, List.of(A), A)).isEqualTo(Step.STAY);
        assertThat(poll(1, 7, C)).isEqualTo(Step.LEAVE);
    }

    @Test
    void withoutAKnownEpochTheFirstReportIsNoFailover() {
        detector = new FailoverDetector(3, -1);

        assertThat(poll(0, 9, B)).isEqualTo(Step.STAY);
        assertThat(poll(0, 10, B)).isEqualTo(Step.LEAVE);
    }

    @Test
    void lowerEpochsCountOnceAllSentinelsHaveThem() {
        poll(0, 0, A);
        poll(1, 0, A);
        assertThat(poll(1, 1, B)).isEqualTo(Step.STAY);

        poll(2, 1, A);
        assertThat(poll(1, 2, B)).isEqualTo(Step.LEAVE);
    }

    @Test
    void theConnectionFollowsTheHighestEpochHoweverTheSentinelsLag() {
        for (int seed = 0; seed < 200; seed++) {
            Random random = new Random(seed);
            List<SocketAddress> primaryByEpoch = random.ints(101, 0, 3).mapToObj(List.of(A, B, C)::get).toList();
            int[] epochs = new int[3];
            int highest = 0;
            detector = new FailoverDetector(epochs.length, 0);
            inUse = primaryByEpoch.get(0);
            for (int round = 0; round < 100; round++) {
                int sentinel = random.nextInt(epochs.length);
                epochs[sentinel] += random.nextInt(2);
                highest = Math.max(highest, epochs[sentinel]);
                SocketAddress primary = primaryByEpoch.get(highest);

                assertThat(poll(sentinel, epochs[sentinel], primaryByEpoch.get(epochs[sentinel])))
                        .as("seed %d, round %d", seed, round)
                        .isEqualTo(primary.equals(inUse) ? Step.STAY : Step.LEAVE);
                inUse = primary;
            }
        }
    }

    private Step poll(int sentinel, long epoch, SocketAddress primary) {
        Step step = detector.onEpoch(sentinel, epoch, inUse, 0);
        return step == Step.ASK_FOR_ADDRESS ? detector.onAddress(epoch, List.of(primary), inUse) : step;
    }
}
