package io.redislock.reactor.topology.failover;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

import static org.assertj.core.api.Assertions.assertThat;

/** The first of three Sentinels returns with an empty primary of its own, which the other two do not know. */
@Tag("slow")
class StraySentinelTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start());
    private final EmbeddedRedis stray = deployment.closeAfterTest(EmbeddedRedis.start());
    private final FaultProxy network = deployment.closeAfterTest(FaultProxy.to(primary));
    private final List<FaultProxy> sentinels = new ArrayList<>();

    @ParameterizedTest
    @CsvSource({"0, +@all", "3, +@all", "3, +@all -sentinel|master"})
    void commandsInFlightAtABreakNeverReachTheStray(int epoch, String permissions) {
        RedisURI uri = startSentinels(epoch, permissions);
        ReactiveRedisLocks locks = deployment.locks(uri);
        FencedWrites writes = FencedWrites.create(deployment.closeAfterTest(RedisClient.create(uri)));
        deployment.closeAfterTest(() -> writes.close().block(Await.PATIENCE));
        RedisLock held = locks.acquireOrFail("held").block(Await.PATIENCE);
        writes.set("data", "new", 2).block(Await.PATIENCE);
        deployment.adminConnection(primary).set("busy", "theirs");
        AtomicInteger grants = new AtomicInteger();
        Sinks.Empty<Void> enough = Sinks.empty();
        deployment.closeAfterTest(enough::tryEmitEmpty);
        CompletableFuture<Void> traffic = Flux.range(0, 8).flatMap(key -> locks
                        .withLock("key:" + key, lock -> Mono.fromCallable(grants::incrementAndGet))
                        .retryWhen(LocksFixture.IF_UNAVAILABLE).repeat())
                .takeUntilOther(enough.asMono()).then().toFuture();
        replaceFirstSentinel(permissions);

        for (int round = 0; round < sentinels.size(); round++) {
            String sent = "sent:" + round;
            network.delayReplies(Duration.ofHours(1));
            CompletableFuture<Boolean> taken = locks.take("busy", "ours", Duration.ofMinutes(1)).toFuture();
            CompletableFuture<Boolean> written = writes.set("data", "stale", 1).toFuture();
            CompletableFuture<Boolean> last = writes.set(sent, "yes", 1).toFuture();
            Await.until("commands are in flight", () -> deployment.adminConnection(primary).exists(sent) == 1);
            network.cut();
            network.reset();

            assertThat(taken).succeedsWithin(Await.PATIENCE).isEqualTo(false);
            assertThat(written).succeedsWithin(Await.PATIENCE).isEqualTo(false);
            assertThat(last).succeedsWithin(Await.PATIENCE).isEqualTo(true);
            int before = grants.get();
            Await.until("the traffic goes on", () -> grants.get() > before + 20 || traffic.isDone());
        }

        enough.tryEmitEmpty();
        assertThat(traffic).succeedsWithin(Await.PATIENCE);
        Deployment.assertStillHeld(held);
        assertStrayIsUnused();
    }

    @ParameterizedTest(name = "one of the others is down: {0}")
    @ValueSource(booleans = {false, true})
    void aNewInstanceAvoidsTheStray(boolean tie) {
        RedisURI uri = startSentinels(0, "+@all");
        for (FaultProxy front : sentinels.subList(1, 3)) {
            RedisSentinelCommands<String, String> real =
                    deployment.closeAfterTest(RedisClient.create(front.uri())).connectSentinel().sync();
            Await.until("it has met the others", () -> !"0".equals(real.master("main").get("num-other-sentinels")));
        }
        replaceFirstSentinel("+@all");
        sentinels.get(1).refuse(tie);

        Deployment.assertLockWorks(deployment.locks(uri), "key");

        assertStrayIsUnused();
    }

    @Test
    void pubSubAndWaitFollowTheMajority() {
        RedisClient client = deployment.closeAfterTest(RedisClient.create(startSentinels(0, "+@all")));
        client.setOptions(ClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build());
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        replaceFirstSentinel("+@all");

        for (int round = 0; round < sentinels.size(); round++) {
            network.cut();
            locks.acquireOrFail("key:" + round, LocksFixture.PATIENT.connectedReplicas()).block(Await.PATIENCE);
            Await.until("Pub/Sub works", () -> locks.notifications().toString().contains("Pub/Sub (no"));
        }

        assertThat(deployment.adminConnection(primary).info("commandstats")).contains("cmdstat_wait:");
        assertStrayIsUnused();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 3})
    void anInstanceThatReachedOnlyTheStrayLeavesItWhenTheOthersReturn(int epoch) {
        RedisURI uri = startSentinels(epoch, "+@all");
        replaceFirstSentinel("+@all");
        sentinels.subList(1, 3).forEach(sentinel -> sentinel.refuse(true));
        ReactiveRedisLocks locks = deployment.locks(uri);
        RedisLock misplaced = locks.acquireOrFail("misplaced").block(Await.PATIENCE);

        sentinels.forEach(FaultProxy::reset);

        assertThat(misplaced.lost().block(Await.PATIENCE)).isEqualTo(LockLoss.DELETED);
        locks.acquireOrFail("later").block(Await.PATIENCE);
        assertThat(deployment.adminConnection(primary).exists("later")).isOne();
    }

    @Test
    void sentinelsThatAcceptNoNewConnectionStillOutvoteTheStray() {
        RedisURI uri = startSentinels(3, "+@all");
        AtomicInteger queries = new AtomicInteger();
        sentinels.get(1).answerWith(command -> {
            queries.addAndGet(command.contains("MASTER") ? 1 : 0);
            return null;
        });
        ReactiveRedisLocks locks = deployment.locks(uri);
        Await.until("the polls are under way", () -> queries.get() >= 4);
        replaceFirstSentinel("+@all");
        sentinels.subList(1, 3).forEach(sentinel -> sentinel.refuse(true));

        network.cut();

        Deployment.assertLockWorks(locks, "key");
        assertStrayIsUnused();
    }

    @Test
    void aLastingDisagreementDrawsAWarningAndMovesNothing() {
        RedisLock held = deployment.locks(startSentinels(0, "+@all")).acquireOrFail("held").block(Await.PATIENCE);
        LoggedLines log = deployment.closeAfterTest(new LoggedLines());

        replaceFirstSentinel("+@all");

        Await.until("it is logged", () -> !log.with("name different primaries").isEmpty());
        assertThat(log.with("name different primaries")).singleElement().asString().contains("WARN",
                sentinels.get(0).port() + " names 127.0.0.1:" + stray.port(), "names 127.0.0.1:" + network.port());
        assertThat(log.with("Leaving")).isEmpty();
        Deployment.assertStillHeld(held);
    }

    private void assertStrayIsUnused() {
        assertThat(deployment.adminConnection(stray).info("commandstats"))
                .doesNotContain("cmdstat_set", "cmdstat_eval", "cmdstat_del", "cmdstat_wait");
    }

    private RedisURI startSentinels(int epoch, String permissions) {
        RedisURI.Builder uri = RedisURI.builder().withSentinelMasterId("main");
        for (int i = 0; i < 3; i++) {
            FaultProxy front = deployment.closeAfterTest(FaultProxy.to(sentinel(network.port(), epoch, permissions)));
            sentinels.add(front);
            uri.withSentinel(front.host(), front.port());
        }
        return uri.build();
    }

    private void replaceFirstSentinel(String permissions) {
        sentinels.get(0).leadTo(sentinel(stray.port(), 0, permissions));
        sentinels.get(0).cut();
    }

    private EmbeddedRedis sentinel(int port, int epoch, String permissions) {
        return deployment.closeAfterTest(EmbeddedRedis.start("user default on nopass &* " + permissions,
                "sentinel monitor main 127.0.0.1 " + port + " 2", "sentinel config-epoch main " + epoch));
    }
}
