package io.redislock.reactor.topology.cluster;

import static io.redislock.reactor.support.Deployment.assertLockWorks;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SslOptions;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.internal.HostAndPort;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.MappingSocketAddressResolver;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Certificate;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FreePort;
import io.redislock.testsupport.RedisCluster;
import java.io.ByteArrayInputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** A client can know the nodes of a Cluster without being able to connect to any of them. */
@Tag("slow")
class UnreachablePrimariesTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @Test
    void nodesThatAnnounceAddressesWhichTheirCertificateLacksAreUnreachable(@TempDir Path folder) throws Exception {
        Certificate certificate = Certificate.selfSigned(folder, "dns:localhost");
        int port = FreePort.find();
        deployment.closeAfterTest(RedisCluster.start(1, 0, "tls-port " + port, "tls-cluster yes",
                "tls-cert-file " + certificate.pem(), "tls-key-file " + certificate.key(),
                "tls-ca-cert-file " + certificate.pem(), "tls-auth-clients no", "cluster-announce-ip 127.0.0.1"));
        String url = "rediss://localhost:" + port;

        RedisClusterClient plain = client(url, certificate, ClientResources.builder());
        assertThatThrownBy(() -> deployment.locks(ReactiveRedisLocks.builder(plain)))
                .isInstanceOf(RedisConnectionException.class)
                .hasMessageContainingAll("No primary", "127.0.0.1", "subject alternative name");
        assertThatThrownBy(() -> ReactiveRedisLocks.connect(plain).block(Await.PATIENCE))
                .isInstanceOf(RedisConnectionException.class);
        assertThatThrownBy(() -> FencedWrites.connect(plain).block(Await.PATIENCE))
                .isInstanceOf(RedisConnectionException.class);

        RedisClusterClient lenient = client(url + "?verifyPeer=CA", certificate, ClientResources.builder());
        assertLockWorks(deployment.locks(ReactiveRedisLocks.builder(lenient)), "key");
        UnaryOperator<HostAndPort> toHostName = node -> HostAndPort.of("localhost", node.getPort());
        RedisClusterClient mapped = client(url, certificate,
                ClientResources.builder().socketAddressResolver(MappingSocketAddressResolver.create(toHostName)));
        assertLockWorks(deployment.locks(ReactiveRedisLocks.builder(mapped)), "key");
    }

    @Test
    void onePrimaryIsEnough() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 0));
        RedisClusterClient client = clientThatKnowsTheNodesOf(cluster);
        EmbeddedRedis last = cluster.masterOf("key");

        Deployment.otherMaster(cluster, "key").kill();
        assertLockWorks(deployment.locks(ReactiveRedisLocks.builder(client)), "key");

        last.kill();
        assertThatThrownBy(() -> deployment.locks(ReactiveRedisLocks.builder(client)))
                .isInstanceOf(RedisConnectionException.class).hasMessageContaining("No primary");
    }

    @Test
    void replicaCountsOnlyOnceItIsPromoted() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(1, 1));
        RedisClusterClient client = clientThatKnowsTheNodesOf(cluster);
        EmbeddedRedis replica = cluster.nodes().get(1);

        cluster.nodes().get(0).kill();
        assertThatThrownBy(() -> deployment.locks(ReactiveRedisLocks.builder(client)))
                .isInstanceOf(RedisConnectionException.class);

        deployment.runCommand(replica, CommandType.CLUSTER, "FAILOVER TAKEOVER");
        Deployment.awaitLock(deployment.locks(ReactiveRedisLocks.builder(client)), "key");
    }

    @Test
    void primaryThatRefusesWritesForNowIsReachable() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(1, 0));
        deployment.adminConnection(cluster.nodes().get(0)).configSet("min-replicas-to-write", "1");

        ReactiveRedisLocks locks = deployment.locks(cluster);

        deployment.adminConnection(cluster.nodes().get(0)).configSet("min-replicas-to-write", "0");
        Deployment.awaitLock(locks, "key");
    }

    private RedisClusterClient clientThatKnowsTheNodesOf(RedisCluster cluster) {
        RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(cluster.uris().get(0)));
        client.getPartitions();
        return client;
    }

    private RedisClusterClient client(String url, Certificate trusted, ClientResources.Builder resources)
            throws Exception {
        // By default, Lettuce would read the certificate and the system's random numbers on an event loop.
        byte[] pem = Files.readAllBytes(trusted.pem());
        SecureRandom random = SecureRandom.getInstance("SHA1PRNG");
        random.nextInt();
        RedisClusterClient client = deployment.closeAfterTest(
                RedisClusterClient.create(deployment.resources(resources), RedisURI.create(url)));
        client.setOptions(ClusterClientOptions.builder().sslOptions(SslOptions.builder().sslContext(ssl ->
                ssl.secureRandom(random).trustManager(new ByteArrayInputStream(pem))).build()).build());
        return client;
    }
}
