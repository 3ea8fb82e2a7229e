package io.redislock.reactor.topology.managed;

import io.lettuce.core.KillArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.protocol.CommandType;
import io.redislock.LockOptions;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

import static io.redislock.reactor.support.Deployment.assertLockWorks;
import static io.redislock.reactor.support.Deployment.assertStillHeld;
import static io.redislock.reactor.support.Deployment.awaitLock;
import static io.redislock.reactor.support.Deployment.otherMaster;
import static io.redislock.reactor.support.Deployment.uriForUser;
import static org.assertj.core.api.Assertions.assertThat;

/** On every topology the documented ACL refuses nothing, and the ACL of the releases still serves locks. */
class AclTest {

    private static final String PREFIX = "quickstart:";
    private static final String HELD = PREFIX + "{slot}:held";
    private static final String RELEASED = "on >secret ~quickstart:* ~redislock:minted* ~redislock:accepted* -@all"
            + " +evalsha +eval +get +set +pttl +pexpire +del +client|tracking +time +exists";
    private static final LockOptions FENCED = LocksFixture.PATIENT.fenced();

    enum Acl { DOCUMENTED, RELEASED }

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @ParameterizedTest
    @EnumSource
    @Tag("slow")
    @Tag("versions")
    void singleServerWhoseConnectionsDie(Acl acl) {
        EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start());
        grant(acl, List.of(server), "A database");
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(server));
        RedisClient client = client(proxy.uri() + (acl == Acl.DOCUMENTED ? "/3" : ""));
        FencedWrites writes = FencedWrites.create(client);

        survives(locks(ReactiveRedisLocks.builder(client)), FENCED, proxy::silence);

        assertWritesWork(writes);
        assertNothingRefused(acl, List.of(server));
    }

    @ParameterizedTest
    @EnumSource
    @Tag("thorough")
    void clusterThroughASlotMoveAndAFailover(Acl acl) {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 1));
        grant(acl, cluster.nodes(), "Cluster");
        RedisClusterClient client =
                deployment.closeAfterTest(RedisClusterClient.create(uriForUser("locks", cluster.uris().get(0))));
        ReactiveRedisLocks locks = locks(ReactiveRedisLocks.builder(client));
        FencedWrites writes = FencedWrites.create(client);
        EmbeddedRedis target = otherMaster(cluster, HELD);

        survives(locks, FENCED, () -> {
            cluster.beginMove(HELD, target);
            cluster.moveKeys(HELD, target);
            if (acl == Acl.DOCUMENTED) {
                assertLockWorks(locks, "{slot}:asked");
            }
            cluster.endMove(HELD, target);
        });
        survives(locks, FENCED, () -> cluster.failover(target));

        assertWritesWork(writes);
        assertNothingRefused(acl, cluster.nodes());
    }

    @ParameterizedTest
    @EnumSource
    @Tag("thorough")
    void sentinelThroughAFailover(Acl acl) {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        Sentinels sentinels = deployment.closeAfterTest(Sentinels.watch(redis));
        grant(acl, redis.nodes(), "Sentinel");

        survives(locks(ReactiveRedisLocks.builder(client(sentinels.uri()))), FENCED, () -> {
            Await.until("the lock is replicated",
                    () -> deployment.adminConnection(redis.nodes().get(1)).exists(HELD) == 1);
            sentinels.failover();
            redis.primary();
        });

        assertNothingRefused(acl, redis.nodes());
    }

    @ParameterizedTest
    @EnumSource
    @Tag("thorough")
    void knownAddressesThroughAFailover(Acl acl) {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        grant(acl, redis.nodes(), "Replicas");
        RedisURI[] uris = redis.nodes().stream().map(node -> uriForUser("locks", node.uri())).toArray(RedisURI[]::new);

        survives(locks(ReactiveRedisLocks.builder(deployment.closeAfterTest(RedisClient.create())).uris(uris)), FENCED,
                redis::failover);

        assertNothingRefused(acl, redis.nodes());
    }

    @ParameterizedTest
    @EnumSource
    @Tag("thorough")
    void redlockThroughBrokenConnections(Acl acl) {
        List<EmbeddedRedis> servers = Stream.generate(() -> deployment.closeAfterTest(EmbeddedRedis.start())).limit(3)
                .toList();
        grant(acl, servers, "Redlock");
        List<RedisClient> clients = servers.stream().map(server -> client(server.uri())).toList();

        survives(locks(ReactiveRedisLocks.builder(clients)), LocksFixture.PATIENT,
                () -> deployment.adminConnection(servers.get(0)).clientKill(KillArgs.Builder.user("locks")));

        assertNothingRefused(acl, servers);
    }

    private static void survives(ReactiveRedisLocks locks, LockOptions options, Runnable change) {
        RedisLock held = locks.acquire("{slot}:held", options).block(Await.PATIENCE);
        change.run();
        awaitLock(locks, "{slot}:new");
        assertStillHeld(held);
        assertThat(locks.query("{slot}:held").block(Await.PATIENCE)).isEqualTo(held.value());
        assertThat(held.release().block(Await.PATIENCE)).isTrue();
    }

    private static void assertWritesWork(FencedWrites writes) {
        String key = PREFIX + "{slot}:report";
        assertThat(writes.set(key, "text", 7).then(writes.delete(key, 7))
                .retryWhen(LocksFixture.IF_UNAVAILABLE).block(Await.PATIENCE)).isTrue();
        writes.close().block(Await.PATIENCE);
    }

    private void assertNothingRefused(Acl acl, List<? extends RedisServer> servers) {
        if (acl == Acl.DOCUMENTED) {
            // The optional commands for releases are found by trying.
            servers.forEach(server -> assertThat(deployment.adminConnection(server).aclLog())
                    .map(refusal -> refusal.get("object")).isSubsetOf("delex", "delifeq"));
        }
    }

    private void grant(Acl acl, List<? extends RedisServer> servers, String setUp) {
        boolean hasSetInfo = !deployment.adminConnection(servers.get(0)).info("server").contains("redis_version:7.0");
        String rules = acl == Acl.RELEASED ? RELEASED + (setUp.equals("Cluster") ? " +cluster|nodes" : "")
                : documented(hasSetInfo ? setUp + "|Redis 7.2" : setUp);
        servers.forEach(server -> deployment.runCommand(server, CommandType.ACL, "SETUSER locks " + rules));
    }

    /** The commands on the page, and the rows of its table whose first cell begins like this. */
    private static String documented(String rows) {
        return Pattern.compile("(?m)^ACL SETUSER locks (.*)|^\\| (?:" + rows + ")[^|]*\\| (.*?) \\|")
                .matcher(Documentation.section("Redis permissions")).results()
                .map(found -> found.group(1) != null ? found.group(1) : found.group(2).replaceAll("[`\\\\]", ""))
                .collect(Collectors.joining(" "));
    }

    private RedisClient client(String uri) {
        return deployment.closeAfterTest(RedisClient.create(uriForUser("locks", uri)));
    }

    private ReactiveRedisLocks locks(ReactiveRedisLocks.Builder builder) {
        return deployment.locks(builder.keyPrefix(PREFIX));
    }
}
