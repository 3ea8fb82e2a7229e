package io.redislock.releases;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.io.IOException;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

import static org.assertj.core.api.Assertions.assertThat;

/** Each release that claims ticks runs the same cron job as the current code. Its tick lies half a day back. */
class JobUpgradeTest {

    private static final String CRON = "0 0 " + LocalTime.now(ZoneOffset.UTC).minusHours(12).getHour() + " * * *";
    /** Format 5 reads a claim with more time left as final. */
    private static final long PROVISIONAL_MILLIS = 3_000;
    private static final List<PeerProcess> RELEASES = new ArrayList<>();

    private static EmbeddedRedis server;
    private static RedisClient client;
    private static RedisCommands<String, String> redis;
    private static PeerProcess current;

    private final String key = UUID.randomUUID().toString();

    @BeforeAll
    static void start() throws IOException {
        server = EmbeddedRedis.start();
        client = RedisClient.create(server.uri());
        redis = client.connect().sync();
        for (Version release : Version.releases()) {
            if (release.claimsTicks()) {
                RELEASES.add(started(release));
            }
        }
        current = started(Version.current());
    }

    private static PeerProcess started(Version version) throws IOException {
        PeerProcess peer = new PeerProcess(version, JobPeer.class, server.uri(), CRON);
        assertThat(peer.call(version)).isEqualTo("1");
        return peer;
    }

    @AfterAll
    static void stop() {
        RELEASES.forEach(PeerProcess::stop);
        current.stop();
        client.close();
        server.close();
    }

    static Stream<PeerProcess> releases() {
        return RELEASES.stream();
    }

    static Stream<Arguments> pairs() {
        return releases().flatMap(JobUpgradeTest::inBothOrders);
    }

    static Stream<Arguments> pairsThatTakeTicksOver() {
        return releases().filter(release -> release.version().takesTicksOver()).flatMap(JobUpgradeTest::inBothOrders);
    }

    private static Stream<Arguments> inBothOrders(PeerProcess release) {
        return Stream.of(Arguments.of(release, current), Arguments.of(current, release));
    }

    @ParameterizedTest
    @MethodSource("releases")
    void claimKeepsItsNames(PeerProcess release) {
        release.call(key);
        List<String> ofRelease = claims();
        assertThat(ofRelease).hasSize(release.version().takesTicksOver() ? 2 : 1);
        ofRelease.forEach(redis::del);

        assertThat(current.call(key)).isEqualTo("1");

        assertThat(claims()).hasSize(2).containsAll(ofRelease);
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void lateTriggerSkipsATickThatTheOtherVersionHasRun(PeerProcess first, PeerProcess late) {
        assertThat(first.call(key)).isEqualTo("1");
        assertThat(late.call(key)).isEqualTo("0");
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void winnerThatWaitsForItsKeyKeepsTheTick(PeerProcess winner, PeerProcess loser) {
        redis.set("app:" + key, "a rival");
        winner.send(key);
        Await.until("the tick is claimed", () -> !claims().isEmpty());

        loser.send(key);
        if (winner.version().takesTicksOver()) {
            assertThat(Await.within(Duration.ofMillis(PROVISIONAL_MILLIS + 500), () -> claims().stream()
                    .map(redis::pttl).anyMatch(left -> left < 0 || left > PROVISIONAL_MILLIS)))
                    .as("the claim has lapsed or looks final").isFalse();
        }
        redis.del("app:" + key);

        assertThat(List.of(winner.reply(), loser.reply())).containsExactly("1", "0");
    }

    @ParameterizedTest
    @MethodSource("pairsThatTakeTicksOver")
    void loserTakesTheTickOverFromAWinnerThatHasDied(PeerProcess ofWinnersVersion, PeerProcess loser)
            throws IOException {
        PeerProcess winner = new PeerProcess(new Version(ofWinnersVersion + "-killed",
                ofWinnersVersion.version().jars()), JobPeer.class, server.uri(), CRON);
        try {
            redis.set("app:" + key, "a rival");
            winner.send(key);
            Await.until("the tick is claimed", () -> claims().size() == 2);
            loser.send(key);
        } finally {
            winner.stop();
        }
        redis.del("app:" + key);

        assertThat(loser.reply()).isEqualTo("1");
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void simultaneousTriggersRunATickOnce(PeerProcess first, PeerProcess second) {
        for (int round = 0; round < 10; round++) {
            first.send(key + round);
            second.send(key + round);

            assertThat(List.of(first.reply(), second.reply())).containsExactlyInAnyOrder("0", "1");
        }
    }

    private List<String> claims() {
        return redis.keys("app:" + key + ":tick:*Z");
    }
}
