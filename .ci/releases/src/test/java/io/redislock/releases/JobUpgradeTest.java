package io.redislock.releases;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.io.IOException;
import java.time.LocalTime;
import java.time.ZoneOffset;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThat;

/** The first release that claims ticks and the current code run the same cron job. Its tick lies half a day back. */
class JobUpgradeTest {

    private static final String CRON = "0 0 " + LocalTime.now(ZoneOffset.UTC).minusHours(12).getHour() + " * * *";

    private static EmbeddedRedis server;
    private static RedisClient client;
    private static RedisCommands<String, String> redis;
    private static PeerProcess release;
    private static PeerProcess current;

    private final String key = UUID.randomUUID().toString();

    @BeforeAll
    static void start() throws IOException {
        server = EmbeddedRedis.start();
        client = RedisClient.create(server.uri());
        redis = client.connect().sync();
        release = started(Version.releases().stream().filter(Version::claimsTicks).findFirst().orElseThrow());
        current = started(Version.current());
    }

    private static PeerProcess started(Version version) throws IOException {
        PeerProcess peer = new PeerProcess(version, JobPeer.class, server.uri(), CRON);
        assertThat(peer.call(version)).isEqualTo("1");
        return peer;
    }

    @AfterAll
    static void stop() {
        release.stop();
        current.stop();
        client.close();
        server.close();
    }

    @Test
    void claimKeepsItsName() {
        release.call(key);
        List<String> ofRelease = claims();
        assertThat(ofRelease).hasSize(1);
        redis.del(ofRelease.get(0));

        assertThat(current.call(key)).isEqualTo("1");

        assertThat(claims()).containsAll(ofRelease);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void lateTriggerSkipsATickThatTheOtherVersionHasRun(boolean releaseIsFirst) {
        assertThat((releaseIsFirst ? release : current).call(key)).isEqualTo("1");
        assertThat((releaseIsFirst ? current : release).call(key)).isEqualTo("0");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void winnerThatWaitsForItsKeyKeepsTheTick(boolean releaseWins) {
        PeerProcess winner = releaseWins ? release : current;
        PeerProcess loser = releaseWins ? current : release;
        redis.set("app:" + key, "a rival");
        winner.send(key);
        Await.until("the tick is claimed", () -> !claims().isEmpty());

        assertThat(loser.call(key)).isEqualTo("0");
        redis.del("app:" + key);

        assertThat(winner.reply()).isEqualTo("1");
    }

    @RepeatedTest(20)
    void simultaneousTriggersRunATickOnce() {
        release.send(key);
        current.send(key);

        assertThat(List.of(release.reply(), current.reply())).containsExactlyInAnyOrder("0", "1");
    }

    private List<String> claims() {
        return redis.keys("app:" + key + ":tick:*Z");
    }
}
