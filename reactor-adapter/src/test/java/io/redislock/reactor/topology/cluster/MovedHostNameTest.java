package io.redislock.reactor.topology.cluster;

import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.NotificationMode;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.support.Deployment.assertLockWorks;
import static org.assertj.core.api.Assertions.assertThat;

/** The name of a Cluster's master moves to its replica, and the old node stays up. A proxy stands in for DNS. */
@Tag("slow")
class MovedHostNameTest {

    private static final String KEY = "moving";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private EmbeddedRedis old;
    private EmbeddedRedis heir;
    private FaultProxy name;
    private ReactiveRedisLocks locks;

    @BeforeEach
    void connect() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(1, 1));
        old = cluster.masterOf(KEY);
        heir = cluster.replicaOf(old);
        name = deployment.closeAfterTest(FaultProxy.to(old));
        cluster.nodes().forEach(node -> deployment.adminConnection(node)
                .configSet("cluster-announce-port", "" + name.port()));
        Await.until("both nodes are known by the name", () -> cluster.nodes().stream()
                .flatMap(node -> deployment.adminConnection(node).clusterNodes().lines())
                .allMatch(line -> line.contains(":" + name.port() + "@")));
        Await.until("the replica follows the name", () -> deployment.adminConnection(heir).info("replication")
                .contains("master_port:" + name.port() + "\r\nmaster_link_status:up"));
        RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(
                RedisURI.builder(RedisURI.create(name.uri())).withClientName("locks").build()));
        // Without tracking, there is a connection for Pub/Sub.
        client.setOptions(ClusterClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build());
        locks = deployment.locks(ReactiveRedisLocks.builder(client));
        assertLockWorks(locks, KEY);
        NotificationMode.PUB_SUB.awaitActiveOn(locks);
    }

    @Test
    void allConnectionsFollowTheName() {
        assertReplicatedLockWorks();
        name.leadTo(heir);
        failOver();

        assertReplicatedLockWorks();

        Await.until("commands, Pub/Sub and WAIT have moved", () -> clientsOf(heir).size() == 3
                && clientsOf(heir).stream().anyMatch(client -> client.contains("cmd=sunsubscribe"))
                && clientsOf(old).isEmpty());
    }

    @Test
    void callWaitsForANameThatMovesAfterTheFailover() {
        failOver();
        CompletableFuture<Boolean> call = locks.withLock(KEY, lock -> Mono.just(true)).toFuture();
        Await.until("the name was tried in vain", () -> deployment.errorCount(old, "READONLY") > 0);

        name.leadTo(heir);

        assertThat(call).succeedsWithin(Await.PATIENCE).isEqualTo(true);
    }

    /** It redirects nowhere, and answers CLUSTERDOWN. */
    @Test
    void nodeThatWasRemovedFromTheClusterIsLeft() {
        failOver();
        name.leadTo(heir);
        deployment.adminConnection(heir).clusterForget(deployment.adminConnection(old).clusterMyId());
        deployment.adminConnection(old).clusterReset(true);

        assertLockWorks(locks, KEY);
    }

    @Test
    void nodeThatKeepsRedirectingToItselfKeepsItsConnectionAndIsCheckedOnceASecond() {
        String connection = "id=" + clientsOf(old).stream().filter(client -> !client.contains("subscribe"))
                .findFirst().orElseThrow().split("[= ]")[1] + " ";
        AtomicInteger redirects = new AtomicInteger();
        long before = name.accepted();
        long began = System.nanoTime();
        name.answerWithError("MOVED " + SlotHash.getSlot(KEY) + " " + name.host() + ":" + name.port(), false,
                command -> command.contains(KEY) && redirects.incrementAndGet() <= 40);

        assertLockWorks(locks, KEY);

        assertThat(name.accepted() - before).isBetween(1L, Duration.ofNanos(System.nanoTime() - began).toSeconds() + 1);
        assertThat(clientsOf(old)).anyMatch(client -> client.startsWith(connection));
    }

    private void failOver() {
        deployment.runCommand(heir, CommandType.CLUSTER, "FAILOVER TAKEOVER");
        Await.until("the old master is demoted",
                () -> deployment.adminConnection(old).info("replication").contains("role:slave"));
    }

    private void assertReplicatedLockWorks() {
        assertThat(locks.withLock(KEY, LocksFixture.PATIENT.replicas(1), lock -> Mono.just(true)).block(Await.PATIENCE))
                .isTrue();
    }

    private List<String> clientsOf(EmbeddedRedis node) {
        return deployment.adminConnection(node).clientList().lines().filter(client -> client.contains(" name=locks "))
                .toList();
    }
}
