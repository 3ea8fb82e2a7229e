package io.redislock.reactor.topology.failover;

import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.SocketAddressResolver;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.time.Duration;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

import static org.assertj.core.api.Assertions.assertThat;

/** A node that is cut off from its peers still answers clients, and sooner than those that know of the failover. */
class MissedFailoverTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @Test
    @Tag("thorough")
    void locksLeaveAClusterMasterThatStillClaimsItsSlots() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 1));
        EmbeddedRedis old = cluster.masterOf("key");
        EmbeddedRedis promoted = cluster.replicaOf(old);
        Map<Integer, FaultProxy> proxies = cluster.nodes().stream()
                .collect(Collectors.toMap(EmbeddedRedis::port, node -> deployment.closeAfterTest(FaultProxy.to(node))));
        ReactiveRedisLocks locks = locksThrough(proxies, old);
        deployment.adminConnection(old).configSet("cluster-require-full-coverage", "yes");
        cluster.nodes().stream().filter(peer -> peer != old).forEach(peer -> {
            deployment.adminConnection(old).clusterForget(deployment.adminConnection(peer).clusterMyId());
            proxies.get(peer.port()).delayReplies(Duration.ofMillis(100));
        });
        Await.until("it refuses commands",
                () -> deployment.adminConnection(old).clusterInfo().contains("cluster_state:fail"));

        deployment.runCommand(promoted, CommandType.CLUSTER, "FAILOVER TAKEOVER");

        assertLockIsTakenOn(promoted, locks);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void nearStaleSentinelDoesNotOvertakeADistantOneThatIsListedFirst() {
        EmbeddedRedis promoted = deployment.closeAfterTest(EmbeddedRedis.start());
        EmbeddedRedis stale = sentinel(deployment.closeAfterTest(EmbeddedRedis.start()), 0);
        FaultProxy informed = deployment.closeAfterTest(FaultProxy.to(sentinel(promoted, 1)));
        informed.delayReplies(Duration.ofMillis(200));

        assertLockIsTakenOn(promoted, deployment.locks(RedisURI.Builder
                .sentinel(informed.host(), informed.port(), "main").withSentinel(stale.host(), stale.port()).build()));
    }

    private ReactiveRedisLocks locksThrough(Map<Integer, FaultProxy> proxies, EmbeddedRedis seed) {
        ClientResources resources = deployment.resources(ClientResources.builder()
                .socketAddressResolver(new SocketAddressResolver() {
                    @Override
                    public SocketAddress resolve(RedisURI uri) {
                        return new InetSocketAddress(uri.getHost(), proxies.get(uri.getPort()).port());
                    }
                }));
        RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(resources, seed.uri()));
        return deployment.locks(ReactiveRedisLocks.builder(client));
    }

    private void assertLockIsTakenOn(EmbeddedRedis server, ReactiveRedisLocks locks) {
        locks.acquire("key").block(Await.PATIENCE);
        assertThat(deployment.adminConnection(server).exists("key")).isOne();
    }

    private EmbeddedRedis sentinel(EmbeddedRedis primary, int epoch) {
        return deployment.closeAfterTest(EmbeddedRedis.start("sentinel",
                "sentinel monitor main " + primary.host() + " " + primary.port() + " 2",
                "sentinel config-epoch main " + epoch));
    }
}
