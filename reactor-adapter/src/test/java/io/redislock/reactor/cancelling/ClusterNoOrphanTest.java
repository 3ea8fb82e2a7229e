package io.redislock.reactor.cancelling;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.internal.HostAndPort;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.DnsResolvers;
import io.lettuce.core.resource.MappingSocketAddressResolver;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;

/** The same on a Cluster, where each master is behind a proxy of its own. */
@Tag("thorough")
class ClusterNoOrphanTest extends NoOrphanTest {

    private static RedisCluster cluster;
    private static ClientResources resources;
    private static volatile List<FaultProxy> proxies;

    @BeforeAll
    static void start() {
        cluster = RedisCluster.start(3, 0);
        // The nodes name their own addresses, so the way to the proxies is where addresses are resolved.
        resources = ClientResources.builder()
                .socketAddressResolver(
                        MappingSocketAddressResolver.create(DnsResolvers.UNRESOLVED, ClusterNoOrphanTest::proxyOf))
                .build();
    }

    private static HostAndPort proxyOf(HostAndPort node) {
        int index = cluster.nodes().stream().map(RedisServer::port).toList().indexOf(node.getPort());
        return HostAndPort.of(node.getHostText(), proxies.get(index).port());
    }

    @AfterAll
    static void stop() {
        resources.shutdown();
        cluster.close();
    }

    @Override
    List<? extends RedisServer> servers() {
        return cluster.nodes();
    }

    @Override
    AbstractRedisClient client(List<FaultProxy> proxies) {
        ClusterNoOrphanTest.proxies = proxies;
        return RedisClusterClient.create(resources, RedisURI.create(cluster.uris().get(0)));
    }

    @Override
    ReactiveRedisLocks locks(AbstractRedisClient client) {
        return ReactiveRedisLocks.create((RedisClusterClient) client);
    }
}
