package io.redislock.reactor.topology.replicas;

import static io.redislock.reactor.topology.replicas.Replicas.ONE_REPLICA;
import static io.redislock.reactor.topology.replicas.Replicas.get;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.KillArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Rounds;
import io.redislock.testsupport.Sentinels;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * A load balancer with a dead target accepts some connections, and never answers them. A connection that is ready while
 * such an attempt is still open has not waited for that attempt's timeout.
 */
@Tag("slow")
class UnansweredConnectTest {

    private static final String KEY = "key";

    enum Topology { SINGLE, SENTINEL, CLUSTER }

    private record Setup(ReactiveRedisLocks locks, FaultProxy proxy, RedisCommands<String, String> admin) {
    }

    @RegisterExtension
    final Deployment deployment = new Deployment();

    /** A JVM's first handshake can be slow enough to look queued, and no extra attempts follow such a handshake. */
    @BeforeAll
    static void loadTheClassesOfAHandshake() {
        try (RedisClient client = RedisClient.create(RedisServer.shared().uri())) {
            client.setOptions(ClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build());
            ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
            Await.until("it uses Pub/Sub", () -> locks.notifications().startsWith("Pub/Sub"));
            get(locks.close());
        }
    }

    @ParameterizedTest
    @EnumSource
    void connectionForWaitDoesNotWaitForAnUnansweredAttempt(Topology topology) {
        Setup setup = start(topology, ProtocolVersion.RESP3);
        silenceNextTwo(setup.proxy);

        assertThat(get(setup.locks.acquire(KEY, ONE_REPLICA))).isNotNull();

        assertThat(setup.proxy.silencedConnections()).isPositive();
    }

    @ParameterizedTest
    @EnumSource
    void connectionForPubSubDoesNotWaitForAnUnansweredAttempt(Topology topology) {
        Setup setup = start(topology, ProtocolVersion.RESP2);
        Await.until("it uses Pub/Sub", () -> setup.locks.notifications().startsWith("Pub/Sub"));
        long before = setup.proxy.accepted();
        silenceNextTwo(setup.proxy);

        Await.until("the Pub/Sub connection is killed", () -> setup.admin.clientList().lines()
                .filter(client -> client.matches(".* cmd=s?unsubscribe .*"))
                .map(client -> Long.parseLong(client.substring("id=".length(), client.indexOf(' '))))
                .anyMatch(id -> setup.admin.clientKill(KillArgs.Builder.id(id)) == 1));

        Await.until("it uses Pub/Sub again",
                () -> setup.proxy.accepted() > before + 2 && setup.locks.notifications().startsWith("Pub/Sub"));
        assertThat(setup.proxy.silencedConnections()).isPositive();
    }

    @Test
    void callsWithReplicasFollowPlainCallsWhenEverySecondConnectionIsUnanswered() {
        Setup setup = start(Topology.SINGLE, ProtocolVersion.RESP3);
        AtomicInteger connections = new AtomicInteger();
        setup.proxy.silenceNew(() -> connections.getAndIncrement() % 2 == 0);
        setup.proxy.cut();
        Deployment.awaitLock(setup.locks, "plain");
        connections.set(0);

        // An attempt at this connection may take eight seconds.
        assertThat(get(setup.locks.acquire(KEY, ONE_REPLICA.commandTimeout(Duration.ofSeconds(7))))).isNotNull();
    }

    @Test
    @Tag("thorough")
    void heldLocksSurviveWhileHalfOfAllNewConnectionsAreUnanswered() {
        RedisNode primary = deployment.closeAfterTest(ReplicatedRedis.start(1)).primary();
        RedisClient client = deployment.closeAfterTest(RedisClient.create());
        LockOptions renewed = LockOptions.defaults().replicas(1).autoRenew(Duration.ofHours(1));
        List<FaultProxy> proxies = new ArrayList<>();
        List<RedisLock> held = new ArrayList<>();
        for (int i = 0; i < Rounds.of(120); i++) {
            FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(primary));
            proxies.add(proxy);
            held.add(get(deployment.locks(ReactiveRedisLocks.builder(client).uris(RedisURI.create(proxy.uri())))
                    .acquireOrFail(KEY + i, renewed)));
        }
        Random seeds = new Random(1);

        for (FaultProxy proxy : proxies) {
            proxy.silenceNew(new Random(seeds.nextLong())::nextBoolean);
            proxy.cut();
        }

        Await.within(renewed.expiry().plusSeconds(1), () -> held.stream().noneMatch(RedisLock::isAcquired));
        assertThat(held).filteredOn(lock -> !lock.isAcquired()).isEmpty();
    }

    @Test
    @Tag("thorough")
    void attemptsAreBoundedAndEndWithTheLocks() {
        Setup setup = start(Topology.SINGLE, ProtocolVersion.RESP3);
        long before = setup.proxy.accepted();
        setup.proxy.silenceNew(() -> true);
        setup.locks.acquire(KEY, ONE_REPLICA).onErrorComplete().subscribe();
        Await.until("attempts overlap", () -> setup.proxy.accepted() > before + 4);
        // Beside the first attempt and five others, the proxy may not have noticed the end of one yet.
        assertThat(setup.proxy.silencedConnections()).isLessThanOrEqualTo(7);

        get(setup.locks.close());

        long atClose = setup.proxy.accepted();
        Await.until("all sockets are closed", () -> setup.proxy.silencedConnections() == 0);
        assertThat(setup.proxy.accepted()).as("with one that was on its way").isLessThanOrEqualTo(atClose + 1);
    }

    @Test
    @Tag("thorough")
    void distantServerIsReachedAndKeepsOnlyOneConnectionForWait() {
        RedisNode primary = deployment.closeAfterTest(ReplicatedRedis.start(1)).primary();
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(primary));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(proxy.uri()));
        proxy.delayReplies(Duration.ofMillis(1100)); // The handshake outlasts the usual timeout of 2 s.

        assertThat(get(locks.acquire(KEY, ONE_REPLICA))).isNotNull();

        Await.until("the other attempts are closed", () -> proxy.connections() == 2);
    }

    /** With Sentinel, the first attempt opens two connections. */
    private static void silenceNextTwo(FaultProxy proxy) {
        AtomicInteger left = new AtomicInteger(2);
        proxy.silenceNew(() -> left.getAndDecrement() > 0);
    }

    private Setup start(Topology topology, ProtocolVersion protocol) {
        if (topology == Topology.CLUSTER) {
            RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(1, 1, "cluster-node-timeout 60000"));
            RedisServer master = cluster.masterOf(KEY);
            FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(master));
            RedisCommands<String, String> admin = deployment.adminConnection(master);
            admin.configSet("cluster-announce-port", Integer.toString(proxy.port()));
            cluster.nodes().stream().map(deployment::adminConnection).forEach(node -> Await.until(
                    "it announces the proxy", () -> node.clusterNodes().contains(":" + proxy.port() + "@")));
            RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(proxy.uri()));
            client.setOptions(ClusterClientOptions.builder().protocolVersion(protocol).build());
            return connect(ReactiveRedisLocks.builder(client), proxy, admin);
        }
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        RedisNode primary = redis.primary();
        FaultProxy proxy = topology == Topology.SINGLE ? deployment.closeAfterTest(FaultProxy.to(primary))
                : primary.proxy();
        RedisClient client = deployment.closeAfterTest(RedisClient.create(
                topology == Topology.SINGLE ? proxy.uri() : deployment.closeAfterTest(Sentinels.watch(redis)).uri()));
        client.setOptions(ClientOptions.builder().protocolVersion(protocol).build());
        return connect(ReactiveRedisLocks.builder(client), proxy, deployment.adminConnection(primary));
    }

    private Setup connect(ReactiveRedisLocks.Builder builder, FaultProxy proxy, RedisCommands<String, String> admin) {
        ReactiveRedisLocks locks = deployment.locks(builder.closeTimeout(Duration.ZERO));
        Deployment.assertLockWorks(locks, KEY);
        return new Setup(locks, proxy, admin);
    }
}
