package io.redislock.reactor.topology.failover;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.protocol.ProtocolVersion;
import io.lettuce.core.sentinel.api.sync.RedisSentinelCommands;
import io.redislock.LockLoss;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** Only the Sentinels have a problem. Where a plain Lettuce connection keeps working, so do the locks. */
@Tag("slow")
class HealthyPrimaryTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start());
    private final FaultProxy network = deployment.closeAfterTest(FaultProxy.to(primary));
    private final FaultProxy dead = deployment.closeAfterTest(FaultProxy.to(primary));
    private final List<FaultProxy> sentinels = new ArrayList<>();

    @ParameterizedTest
    @CsvSource({"2, 0", "3, 0", "3, 4"})
    void sentinelsMayRestartOnAPlaceholder(int restarted, int epoch) {
        startSentinels(3, epoch);
        Instance running = new Instance("running", ProtocolVersion.RESP3);

        sentinels.subList(3 - restarted, 3).forEach(front -> restart(front, placeholder()));

        running.assertWorksLikeLettuce();
        network.cut();
        running.assertLocksWork();
    }

    @Test
    void aNewInstanceWaitsForTheOneSentinelThatHasReachedItsPrimary() {
        startSentinels(3, 0);
        sentinels.get(0).delayReplies(Duration.ofMillis(150));
        sentinels.subList(1, 3).forEach(front -> front.leadTo(placeholder()));

        new Instance("new", ProtocolVersion.RESP3).assertWorksLikeLettuce();
    }

    @ParameterizedTest
    @CsvSource({"down, RESP3", "down, RESP2", "new password, RESP3"})
    void aBreakNeedsNoSentinel(String problem, ProtocolVersion protocol) {
        startSentinels(3, 0);
        Instance running = new Instance("running", protocol);
        LoggedLines log = deployment.closeAfterTest(new LoggedLines());
        EmbeddedRedis withPassword = withPassword();
        for (FaultProxy front : sentinels) {
            front.refuse(problem.equals("down"));
            front.leadTo(withPassword);
            front.cut();
        }
        Await.until("all polls have failed", () -> log.with("cannot be polled").size() >= 6);

        network.cut();

        running.assertWorksLikeLettuce();
        Await.until("notifications work", () -> deployment.adminConnection(primary).clientList().contains("flags=t")
                || running.locks.notifications().toString().contains("Pub/Sub (no"));
    }

    @Test
    void frozenSentinelsOnlyDelayAReconnect() {
        startSentinels(3, 0);
        Instance running = new Instance("running", ProtocolVersion.RESP3);
        sentinels.forEach(front -> front.blackhole(true));

        network.cut();

        Deployment.assertStillHeld(running.held);
    }

    @Test
    void sentinelsThatAnswerAgainAreFollowed() {
        startSentinels(3, 0);
        Instance running = new Instance("running", ProtocolVersion.RESP3);
        sentinels.forEach(HealthyPrimaryTest::stop);
        network.cut();
        running.assertWorksLikeLettuce();
        EmbeddedRedis promoted = deployment.closeAfterTest(EmbeddedRedis.start());

        sentinels.get(0).leadTo(reaching(promoted.port(), 1));
        sentinels.get(0).refuse(false);

        assertThat(running.held.lost().block(Await.PATIENCE)).isEqualTo(LockLoss.DELETED);
        running.locks.acquireOrFail("later").block(Await.PATIENCE);
        assertThat(deployment.adminConnection(promoted).exists("later")).isOne();
    }

    @ParameterizedTest
    @ValueSource(ints = {2, 3})
    void aStrayThatKnowsOtherSentinelsWinsNoTie(int count) {
        addReplica(primary);
        startSentinels(count, 0);
        Instance running = new Instance("running", ProtocolVersion.RESP3);
        EmbeddedRedis stray = deployment.closeAfterTest(EmbeddedRedis.start());
        for (int peer = 1; peer < count; peer++) {
            reaching(stray.port(), 0);
        }
        EmbeddedRedis straySentinel = reaching(stray.port(), 0);
        RedisSentinelCommands<String, String> state = commandsOf(straySentinel);
        Await.until("it has peers", () -> state.master("main").get("num-other-sentinels").equals("" + (count - 1)));
        sentinels.subList(1, count - 1).forEach(HealthyPrimaryTest::stop);
        restart(sentinels.get(count - 1), straySentinel);

        for (int round = 0; round < count; round++) {
            network.cut();
            running.assertWorksLikeLettuce();
        }

        new Instance("new", ProtocolVersion.RESP3).assertWorksLikeLettuce();
        assertThat(deployment.adminConnection(stray).dbsize()).isZero();
    }

    @ParameterizedTest(name = "it rejects writes while only the stray answers: {0}")
    @ValueSource(booleans = {false, true})
    void aFailedDialDoesNotLeadToTheStray(boolean rejects) {
        startSentinels(2, 0);
        Instance running = new Instance("running", ProtocolVersion.RESP3);
        EmbeddedRedis stray = strayWithReplica();
        if (rejects) {
            stop(sentinels.get(0));
        }
        restart(sentinels.get(1), reaching(stray.port(), 0));
        LoggedLines log = deployment.closeAfterTest(new LoggedLines());

        deployment.adminConnection(primary).configSet("min-replicas-to-write", rejects ? "1" : "0");
        network.refuse(!rejects);
        network.cut();
        running.locks.acquire("other", LocksFixture.PATIENT.commandTimeout(Duration.ofSeconds(2)))
                .onErrorComplete().block(Await.PATIENCE);
        Await.until("a dial has failed", () -> !log.with("Redis cannot be reached").isEmpty());
        deployment.adminConnection(primary).configSet("min-replicas-to-write", "0");
        network.refuse(false);

        Deployment.awaitLock(running.locks, "key");
        Deployment.assertStillHeld(running.held);
        assertThat(deployment.adminConnection(stray).dbsize()).isZero();
    }

    @Test
    void aTieLeadsAwayFromAReplica() {
        startSentinels(2, 0);
        Instance running = new Instance("running", ProtocolVersion.RESP3);
        EmbeddedRedis other = strayWithReplica();
        restart(sentinels.get(1), reaching(other.port(), 0));

        deployment.adminConnection(primary).replicaof(other.host(), other.port());

        running.locks.acquireOrFail("later").block(Await.PATIENCE);
        assertThat(deployment.adminConnection(other).exists("later")).isOne();
    }

    @ParameterizedTest
    @CsvSource({"'', main, NOAUTH", "mistyped@, main, WRONGPASS", "secret@, mian, No such master"})
    void aFailedStartNamesItsCause(String password, String name, String cause) {
        FaultProxy front = deployment.closeAfterTest(FaultProxy.to(withPassword()));
        // Lettuce can lose the cause of a handshake that fails very quickly.
        front.delayReplies(Duration.ofMillis(200));
        RedisURI sentinel = RedisURI.create(front.uri().replace("//", "//" + password));
        RedisURI uri = RedisURI.builder().withSentinelMasterId(name).withSentinel(sentinel).build();

        assertThatThrownBy(() -> deployment.locks(uri)).isInstanceOf(RedisConnectionException.class)
                .hasMessageContainingAll(name, ":" + front.port(), cause)
                .hasMessageNotContainingAny("mistyped", "secret");
    }

    private EmbeddedRedis strayWithReplica() {
        EmbeddedRedis stray = deployment.closeAfterTest(EmbeddedRedis.start());
        addReplica(stray);
        return stray;
    }

    private void addReplica(EmbeddedRedis server) {
        deployment.closeAfterTest(EmbeddedRedis.start("replicaof 127.0.0.1 " + server.port()));
        Await.until("it has a replica", () -> deployment.adminConnection(server).info().contains("slave0:"));
    }

    private void startSentinels(int count, int epoch) {
        for (int i = 0; i < count; i++) {
            sentinels.add(deployment.closeAfterTest(FaultProxy.to(reaching(network.port(), epoch))));
        }
    }

    private static void stop(FaultProxy front) {
        front.refuse(true);
        front.cut();
    }

    private static void restart(FaultProxy front, EmbeddedRedis sentinel) {
        AtomicInteger polls = new AtomicInteger();
        front.leadTo(sentinel);
        front.cut();
        front.answerWith(command -> {
            polls.addAndGet(command.contains("MASTER") ? 1 : 0);
            return null;
        });
        Await.until("it is polled", () -> polls.get() >= 4);
    }

    private EmbeddedRedis placeholder() {
        dead.refuse(true);
        return sentinel(dead.port(), "sentinel config-epoch main 0");
    }

    private EmbeddedRedis withPassword() {
        return sentinel(network.port(), "requirepass secret");
    }

    private EmbeddedRedis reaching(int port, int epoch) {
        EmbeddedRedis sentinel = sentinel(port, "sentinel config-epoch main " + epoch);
        RedisSentinelCommands<String, String> state = commandsOf(sentinel);
        Await.until("it has reached its primary", () -> !state.master("main").get("runid").isEmpty());
        return sentinel;
    }

    private EmbeddedRedis sentinel(int port, String setting) {
        return deployment.closeAfterTest(
                EmbeddedRedis.start("sentinel monitor main 127.0.0.1 " + port + " 2", setting));
    }

    private RedisSentinelCommands<String, String> commandsOf(EmbeddedRedis sentinel) {
        return deployment.closeAfterTest(RedisClient.create(sentinel.uri())).connectSentinel().sync();
    }

    private final class Instance {

        private final RedisCommands<String, String> plain;
        private final ReactiveRedisLocks locks;
        private final FencedWrites writes;
        private final RedisLock held;

        Instance(String name, ProtocolVersion protocol) {
            RedisURI.Builder uri = RedisURI.builder().withSentinelMasterId("main");
            sentinels.forEach(front -> uri.withSentinel(front.host(), front.port()));
            RedisClient client = deployment.closeAfterTest(RedisClient.create(uri.withTimeout(Await.PATIENCE).build()));
            client.setOptions(ClientOptions.builder().protocolVersion(protocol).build());
            plain = client.connect().sync();
            locks = deployment.locks(ReactiveRedisLocks.builder(client));
            writes = FencedWrites.create(client);
            deployment.closeAfterTest(() -> writes.close().block(Await.PATIENCE));
            held = locks.acquireOrFail(name).block(Await.PATIENCE);
            writes.set("data", "new", 2).block(Await.PATIENCE);
            deployment.adminConnection(primary).set("busy", "theirs");
        }

        void assertWorksLikeLettuce() {
            assertLocksWork();
            assertThat(plain.get("busy")).isEqualTo("theirs");
        }

        void assertLocksWork() {
            assertThat(locks.take("busy", "ours", LocksFixture.PATIENT.expiry()).block(Await.PATIENCE)).isFalse();
            assertThat(writes.set("data", "stale", 1).block(Await.PATIENCE)).isFalse();
            Deployment.assertLockWorks(locks, "key");
            Deployment.assertStillHeld(held);
        }
    }
}
