package io.redislock.reactor.topology.replicas;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.protocol.CommandType;
import io.redislock.LockState;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.lettuce.LettuceLockStore;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.OwnConnection;
import io.redislock.reactor.internal.lettuce.connection.TestConnections;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.ReplicaWaitOutcome;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.topology.replicas.Replicas.ONE_REPLICA;
import static io.redislock.reactor.topology.replicas.Replicas.TWO_REPLICAS;
import static io.redislock.reactor.topology.replicas.Replicas.awaitBlockedWait;
import static io.redislock.reactor.topology.replicas.Replicas.awaitFailure;
import static io.redislock.reactor.topology.replicas.Replicas.freshKey;
import static io.redislock.reactor.topology.replicas.Replicas.get;
import static org.assertj.core.api.Assertions.assertThat;

/** Replicas count only if they follow the server that has granted the lock. */
@Tag("slow")
class ReplicasTopologyTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @Test
    void replicasOfAnotherPrimaryDoNotCount() {
        ReplicatedRedis other = deployment.closeAfterTest(ReplicatedRedis.start(1));
        EmbeddedRedis stale = deployment.closeAfterTest(EmbeddedRedis.start());
        RedisClient client = deployment.closeAfterTest(RedisClient.create());
        Connections granting = TestConnections.toPrimary(client.connect(RedisURI.create(stale.uri())), Mono.never());
        Connections elsewhere = new OwnConnection(client, List.of(RedisURI.create(other.primary().uri())), "unused")
                .connectingLater(opened -> { });
        deployment.closeAfterTest((AutoCloseable) () -> get(granting.close()));
        LockKey key = LockKey.of("", "key");

        Answer<?> taken = get(new LettuceLockStore(granting).take(key, "value", ONE_REPLICA.expiry(), Await.PATIENCE));

        LockStore store = new LettuceLockStore(elsewhere);
        awaitFailure("a second connection reached another server",
                () -> store.replicated(key, taken, RequiredReplicas.of(ONE_REPLICA), Duration.ofMillis(300))
                        .onErrorMap(failure -> Unavailable.unavailable(key, failure)));
    }

    @Test
    void writeOfAnEndedOrUnknownSessionIsNeverAcknowledged() {
        EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start());
        RedisClient client = deployment.closeAfterTest(RedisClient.create(server.uri()));
        LockStore store = new LettuceLockStore(TestConnections.toPrimary(client.connect(), Mono.never()));
        LockKey key = LockKey.of("", "key");
        Answer<?> taken = get(store.take(key, "value", ONE_REPLICA.expiry(), Await.PATIENCE));
        get(store.close());

        for (Answer<?> write : List.of(taken, new Answer<>(taken.reply(), false))) {
            assertThat(get(store.replicated(key, write, RequiredReplicas.of(ONE_REPLICA), Await.PATIENCE)))
                    .isEqualTo(ReplicaWaitOutcome.INTERRUPTED);
        }
    }

    @Test
    void clusterWaitsForTheReplicaOfEachMasterWhileSlotsMove() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 1, "cluster-node-timeout 60000"));
        cluster.nodes().forEach(node ->
                deployment.runCommand(node, CommandType.ACL, "SETUSER locks on >secret ~app:* +@all"));
        ReactiveRedisLocks locks = deployment.clusterLocks(Deployment.uriForUser("locks", cluster.uris().get(0)));
        get(Flux.range(0, 10).flatMap(i -> Flux.just("app:" + i, "app:{" + i + "}", "app:}" + i, "app:{}" + i))
                .concatMap(key -> locks.withLock(key, ONE_REPLICA, Mono::just)).then());
        String key = "app:{moving}";
        RedisLock held = get(locks.acquire(key, ONE_REPLICA));
        EmbeddedRedis source = cluster.masterOf(key);
        EmbeddedRedis target = Deployment.otherMaster(cluster, key);

        cluster.beginMove(key, target);
        assertWaitsAt(cluster, source, held.extend(ONE_REPLICA.expiry()));
        assertWaitsAt(cluster, target, locks.acquire(key + ":asked", ONE_REPLICA).hasElement());
        cluster.moveKeys(key, target);
        assertWaitsAt(cluster, target, held.extend(ONE_REPLICA.expiry()));
        cluster.endMove(key, target);
        assertWaitsAt(cluster, target, held.extend(ONE_REPLICA.expiry()));
    }

    @Test
    void connectedReplicasAreCountedForEachShard() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 1, "cluster-node-timeout 60000"));
        ReactiveRedisLocks locks = deployment.locks(cluster);
        EmbeddedRedis replicated = Deployment.otherMaster(cluster, "key");
        String other = Deployment.keysIn(cluster.slotsOf(replicated).get(0), 1).get(0);

        Await.until("its replica counts",
                () -> deployment.adminConnection(replicated).info("replication").contains("state=online"));
        cluster.replicaOf(cluster.masterOf("key")).kill();

        assertThat(get(locks.acquire("key", ONE_REPLICA.connectedReplicas())).state()).isEqualTo(LockState.HELD);
        assertWaitsAt(cluster, replicated, locks.acquire(other, ONE_REPLICA.connectedReplicas()).hasElement());
    }

    @Test
    @Tag("thorough")
    void masterWithoutSlotsAcknowledgesWhatItImports() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 0, "cluster-node-timeout 60000"));
        ReactiveRedisLocks locks = deployment.locks(cluster);
        EmbeddedRedis target = cluster.addShard(1);

        cluster.beginMove("key", target);

        assertWaitsAt(cluster, target, locks.acquire("key", ONE_REPLICA).hasElement());
    }

    @Test
    @Tag("thorough")
    void lockSurvivesAFailoverOfACluster() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(3, 1));
        RedisLock held = get(deployment.locks(cluster).acquire("key", ONE_REPLICA));

        cluster.failover(cluster.masterOf("key"));

        assertExtends(held);
    }

    @Test
    @Tag("thorough")
    void lockSurvivesAFailoverBySentinels() {
        ReplicatedRedis servers = deployment.closeAfterTest(ReplicatedRedis.start(2));
        Sentinels sentinels = deployment.closeAfterTest(Sentinels.watch(servers));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(sentinels.uri()));
        RedisNode old = servers.primary();
        RedisLock held = get(locks.acquire("key", TWO_REPLICAS));

        sentinels.alert();
        old.kill();

        assertThat(deployment.adminConnection(sentinels.primaryOtherThan(old)).exists("key")).isOne();
        awaitFailure("only 1 of 2",
                () -> locks.acquire(freshKey(), TWO_REPLICAS.commandTimeout(Duration.ofSeconds(1))));
        old.restart();
        assertExtends(held);
    }

    @Test
    @Tag("thorough")
    void replicaThatLagsAcknowledgesWhileOthersWrite() {
        EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start("repl-diskless-sync-delay 0"));
        FaultProxy link = deployment.closeAfterTest(FaultProxy.to(primary));
        deployment.closeAfterTest(EmbeddedRedis.start("replicaof " + link.host() + " " + link.port()));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(primary.uri()));
        get(locks.acquire("in sync", ONE_REPLICA));
        Disposable writes = locks.withLock("other", lock -> Mono.delay(Duration.ofMillis(10))).repeat().subscribe();
        deployment.closeAfterTest((AutoCloseable) writes::dispose);

        link.delayReplies(Duration.ofMillis(1500));

        assertThat(get(locks.acquire("key", ONE_REPLICA)).state()).isEqualTo(LockState.HELD);
    }

    @Test
    @Tag("thorough")
    void plannedFailoverOfAClusterFailsNoCall() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(3, 1));

        Replicas.assertNoCallFails(deployment.locks(cluster), () -> cluster.failover(cluster.masterOf("key")));
    }

    private static void assertExtends(RedisLock lock) {
        Await.until("the lock is extended",
                () -> get(lock.extend(ONE_REPLICA.expiry()).onErrorReturn(LockUnavailableException.class, false)));
    }

    private void assertWaitsAt(RedisCluster cluster, EmbeddedRedis master, Mono<Boolean> call) {
        EmbeddedRedis replica = cluster.replicaOf(master);
        replica.pause();
        CompletableFuture<Boolean> result = call.toFuture();
        awaitBlockedWait(deployment.adminConnection(master));
        assertThat(result).isNotDone();
        replica.resume();
        assertThat(get(result)).isTrue();
    }
}
