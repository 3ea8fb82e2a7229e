package io.redislock.releases;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.params.provider.Arguments.arguments;

/** A process of each release and one of the current code share a Redis, as they do during an upgrade. */
class RollingUpgradeTest {

    /** The ACL that the first release documented. Nobody should have to extend it in order to upgrade. */
    private static final String USER = "user locks on >secret ~app:* ~redislock:minted* ~redislock:accepted* -@all"
            + " +evalsha +eval +get +set +pttl +pexpire +del +client|tracking +time +exists";
    private static final List<String> KINDS = List.of("plain", "fenced");
    private static final List<PeerProcess> PEERS = new ArrayList<>();

    private static RedisServer server;
    private static RedisClient client;
    private static RedisCommands<String, String> redis;
    private static PeerProcess current;
    private static PeerProcess secondCurrent;

    private final String key = "app:" + UUID.randomUUID();
    private final String lockKey = "app:lock:" + key;

    @BeforeAll
    static void start() throws IOException {
        server = EmbeddedRedis.start(USER);
        client = RedisClient.create(server.uri());
        String uri = "redis://locks:secret@" + server.host() + ":" + server.port();
        current = started(Version.current(), uri);
        secondCurrent = started(new Version("current-2", Version.current().jars()), uri);
        PEERS.add(current);
        for (Version release : Version.releases()) {
            PEERS.add(started(release, uri));
        }
        redis = client.connect().sync();
    }

    /** One at a time, and ready to lock. Else the first test's wait would include the cold start of all these JVMs. */
    private static PeerProcess started(Version version, String uri) throws IOException {
        PeerProcess peer = new PeerProcess(version, uri);
        assertThat(peer.call("increment", "app:start", "plain", 1)).isEqualTo("1");
        return peer;
    }

    @AfterAll
    static void stop() {
        PEERS.forEach(PeerProcess::stop);
        secondCurrent.stop();
        client.close();
        server.close();
    }

    /** Each release with the current code, in both roles. */
    static Stream<Arguments> pairs() {
        return withCurrent(PEERS.stream());
    }

    static Stream<Arguments> sharingPairs() {
        return withCurrent(PEERS.stream().filter(peer -> peer.version().sharesAndQueues()));
    }

    static Stream<Arguments> namingPairs() {
        return withCurrent(PEERS.stream().filter(peer -> peer.version().namesHolders()));
    }

    private static Stream<Arguments> withCurrent(Stream<PeerProcess> peers) {
        return peers.filter(peer -> peer != current)
                .flatMap(release -> Stream.of(arguments(release, current), arguments(current, release)));
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void heldLockIsBusyForTheOtherVersion(PeerProcess holder, PeerProcess other) {
        for (String kind : KINDS) {
            assertThat(holder.call("try", key, kind)).isEqualTo("acquired");
            assertThat(other.call("try", key, "plain")).isEqualTo("busy");
            assertThat(other.call("try", key, "fenced")).isEqualTo("busy");
            assertThat(holder.call("extend", key)).isEqualTo("true");
            assertThat(holder.call("release", key)).isEqualTo("true");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "fenced"})
    void lockOfAReleaseIsTheWriteLock(String kind) {
        for (PeerProcess release : PEERS.subList(1, PEERS.size())) {
            assertThat(current.call("try", key, "read")).isEqualTo("acquired");
            assertThat(release.call("try", key, kind)).isEqualTo("busy");
            assertThat(current.call("release", key)).isEqualTo("true");
            assertThat(release.call("try", key, kind)).isEqualTo("acquired");
            assertThat(current.call("try", key, "read")).isEqualTo("busy");
            assertThat(release.call("release", key)).isEqualTo("true");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "fenced"})
    void contendingVersionsLoseNoUpdate(String kind) {
        redis.set(key, "0");
        PEERS.forEach(peer -> peer.send("increment", key, kind, 100));

        // The peers take turns, so even the first reply waits for the work of all, which grows with each release.
        for (int shares = 1; shares < PEERS.size(); shares++) {
            int updates = 100 * shares;
            Await.until("the counter reaches " + updates, () -> Integer.parseInt(redis.get(key)) >= updates);
        }
        assertThat(PEERS).map(PeerProcess::reply).containsOnly("100");
        assertThat(redis.get(key)).asInt().isEqualTo(100 * PEERS.size());
    }

    @ParameterizedTest
    @CsvSource({"1, 8", "2, 1", "2, 8"})
    void releasedProcessGetsALockThatCurrentOnesWantContinuously(int processes, int callers) {
        List<PeerProcess> rivals = List.of(current, secondCurrent).subList(0, processes);
        try {
            rivals.forEach(rival -> assertThat(rival.call("contend", key, callers)).isEqualTo("contending"));
            for (PeerProcess release : PEERS.subList(1, PEERS.size())) {
                for (String kind : KINDS) {
                    assertThat(release.call("increment", key, kind, 1)).isEqualTo("1");

                    String count = redis.get(key);
                    Await.until("the rivals go on", () -> !count.equals(redis.get(key)));
                }
            }
        } finally {
            rivals.forEach(rival -> rival.call("stop", key));
        }
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void releaseWakesAWaiterOfTheOtherVersion(PeerProcess holder, PeerProcess waiter) {
        for (String kind : KINDS) {
            assertThat(holder.call("try", key, kind)).isEqualTo("acquired");
            assertThat(waiter.call("await", key, kind)).isEqualTo("waiting");

            assertThat(holder.call("release", key)).isEqualTo("true");

            assertThat(waiter.reply()).isEqualTo("acquired");
            assertThat(waiter.call("release", key)).isEqualTo("true");
        }
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void fencingTokensIncreaseAcrossVersions(PeerProcess first, PeerProcess second) {
        assertThat(nextToken(first)).isLessThan(nextToken(second));

        // The server's clock alone makes tokens increase. Ahead of it, only the stored token can.
        List<String> stored = redis.keys("redislock:minted*" + key + "*");
        assertThat(stored).hasSize(1);
        long ahead = redis.incrby(stored.get(0), TimeUnit.HOURS.toMicros(1));

        assertThat(List.of(ahead, nextToken(first), nextToken(second), nextToken(first)))
                .isSorted().doesNotHaveDuplicates();
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void fencedWritesRejectTheStaleTokenOfTheOtherVersion(PeerProcess stale, PeerProcess holder) {
        long staleToken = nextToken(stale);
        assertThat(stale.call("set", key, "first", staleToken)).isEqualTo("true");
        long token = nextToken(holder);
        assertThat(holder.call("set", key, "second", token)).isEqualTo("true");

        assertThat(stale.call("set", key, "late", staleToken)).isEqualTo("false");
        assertThat(stale.call("delete", key, staleToken)).isEqualTo("false");
        assertThat(redis.get(key)).isEqualTo("second");

        assertThat(holder.call("delete", key, nextToken(holder))).isEqualTo("true");
        assertThat(stale.call("set", key, "late", token)).isEqualTo("false");
        assertThat(redis.get(key)).isNull();
    }

    @ParameterizedTest
    @MethodSource("sharingPairs")
    void readersShareAKeyAcrossVersions(PeerProcess first, PeerProcess second) {
        assertThat(first.call("try", key, "read")).isEqualTo("acquired");
        assertThat(second.call("try", key, "read")).isEqualTo("acquired");
        assertThat(first.call("extend", key)).isEqualTo("true");
        assertThat(first.call("release", key)).isEqualTo("true");

        assertThat(KINDS).map(kind -> first.call("try", key, kind)).containsOnly("busy");
        assertThat(second.call("release", key)).isEqualTo("true");
        assertThat(redis.get(lockKey)).isNull();
    }

    @ParameterizedTest
    @MethodSource("sharingPairs")
    void waitingWriterKeepsOutReadersOfTheOtherVersion(PeerProcess reader, PeerProcess writer) {
        assertThat(secondCurrent.call("try", key, "read")).isEqualTo("acquired");
        awaitBehindReaders(writer);

        assertThat(reader.call("try", key, "read")).isEqualTo("busy");
        assertServedInOrder(secondCurrent, writer);
    }

    @ParameterizedTest
    @MethodSource("sharingPairs")
    void permitsAreCountedAcrossVersions(PeerProcess holder, PeerProcess waiter) {
        assertThat(holder.call("try", key, "permit")).isEqualTo("acquired");
        assertThat(secondCurrent.call("try", key, "permit")).isEqualTo("acquired");
        assertThat(holder.call("extend", key)).isEqualTo("true");
        assertThat(waiter.call("await", key, "permit")).isEqualTo("waiting");

        assertServedInOrder(holder, waiter);
        assertThat(secondCurrent.call("release", key)).isEqualTo("true");
    }

    @ParameterizedTest
    @MethodSource("sharingPairs")
    void versionsWaitInOneQueue(PeerProcess first, PeerProcess second) {
        String tail = lockKey + ":redislock-queue-7f3a9c51e2d84b60:tail";
        assertThat(secondCurrent.call("try", key, "plain")).isEqualTo("acquired");
        for (PeerProcess waiter : List.of(first, second)) {
            String before = redis.get(tail);
            assertThat(waiter.call("await", key, "plain")).isEqualTo("waiting");
            Await.until(waiter + " has joined", () -> !Objects.equals(before, redis.get(tail)));
        }

        assertServedInOrder(secondCurrent, first, second);
    }

    @ParameterizedTest
    @MethodSource("sharingPairs")
    void currentWriterWaitsForBothVersionsAfterTheClockStepsBack(PeerProcess earlier, PeerProcess later) {
        assertThat(earlier.call("try", key, "read")).isEqualTo("acquired");
        redis.pexpire(lockKey, redis.pttl(lockKey) + TimeUnit.HOURS.toMillis(1));
        assertThat(later.call("try", key, "read")).isEqualTo("acquired");
        assertThat(earlier.call("release", key)).isEqualTo("true");

        awaitBehindReaders(secondCurrent);

        assertServedInOrder(later, secondCurrent);
    }

    @ParameterizedTest
    @MethodSource("namingPairs")
    void holderIsNamedToTheOtherVersion(PeerProcess holder, PeerProcess other) {
        assertThat(holder.call("try", key, "plain")).isEqualTo("acquired");

        Await.until("the holder is named", () -> other.call("holder", key).endsWith(":" + holder.pid()));

        assertThat(holder.call("release", key)).isEqualTo("true");
    }

    private void awaitBehindReaders(PeerProcess writer) {
        assertThat(writer.call("await", key, "plain")).isEqualTo("waiting");
        Await.until("the writer has marked the key", () -> redis.get(lockKey).contains("a-writer-waits"));
    }

    private void assertServedInOrder(PeerProcess holder, PeerProcess... waiters) {
        assertThat(holder.call("release", key)).isEqualTo("true");
        for (PeerProcess waiter : waiters) {
            assertThat(waiter.reply()).isEqualTo("acquired");
            assertThat(waiter.call("release", key)).isEqualTo("true");
        }
    }

    private long nextToken(PeerProcess peer) {
        assertThat(peer.call("try", key, "fenced")).isEqualTo("acquired");
        long token = Long.parseLong(peer.call("token", key));
        assertThat(peer.call("release", key)).isEqualTo("true");
        return token;
    }
}
