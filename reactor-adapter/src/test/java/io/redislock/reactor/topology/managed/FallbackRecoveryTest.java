package io.redislock.reactor.topology.managed;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.ConnectionFuture;
import io.lettuce.core.KillArgs;
import io.lettuce.core.MigrateArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.codec.RedisCodec;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.ProtocolVersion;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The library falls back while a server withholds something, says so, and returns without a reconnect. */
@Tag("slow")
class FallbackRecoveryTest {

    private static final String ACL_WITHOUT_TRACKING = "user default on nopass ~* &* +@all -client|tracking";
    private static final String KEY = "orders";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @Test
    void permissionsThatAreGrantedLaterAreUsed() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING + " -@pubsub"));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(server.uri()));
        Await.until("Pub/Sub is refused", () -> locks.notifications().contains("Grant &redislock:*"));

        deployment.runCommand(server, CommandType.ACL, "SETUSER default +@pubsub");
        awaitMode(locks, "Pub/Sub");
        assertWakes(server, locks);

        LoggedLines logged = deployment.closeAfterTest(new LoggedLines());
        deployment.runCommand(server, CommandType.ACL, "SETUSER default +client|tracking");
        awaitMode(locks, "client tracking");
        Await.until("that is logged", () -> !logged.with("rely on client tracking").isEmpty());
        assertWakes(server, locks);
    }

    @Test
    void queueIsUsedOnceItsKeysAreAllowed() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start("user locks on >secret +@all ~" + KEY));
        ReactiveRedisLocks locks = deployment.locks(Deployment.uriForUser("locks", server.uri()));
        deployment.adminConnection(server).set(KEY, "other");
        deployment.closeAfterTest(locks.acquire(KEY, LocksFixture.PATIENT.waitAtMost(Duration.ofMillis(200))).repeat()
                .subscribe()::dispose);
        Await.until("the queue is refused",
                () -> deployment.adminConnection(server).aclLog().toString().contains("-queue-"));

        deployment.runCommand(server, CommandType.ACL, "SETUSER locks ~" + KEY + "*");

        Await.until("it queues", () -> deployment.adminConnection(server).dbsize() > 1);
    }

    @Test
    void deniedQueueIsLoggedOnceForEachInstanceWhileItsFirstCallWaits() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start("user locks on >secret +@all ~" + KEY));
        deployment.adminConnection(server).set(KEY, "other");
        try (LoggedLines log = new LoggedLines()) {
            for (int instances : new int[] {1, 2}) {
                ReactiveRedisLocks locks = deployment.locks(Deployment.uriForUser("locks", server.uri()));
                awaitMode(locks, "client tracking");
                LongWait wait = LongWait.begin(locks, KEY);
                Await.until("the denial is logged", () -> log.with("not fair").size() >= instances);
                wait.giveUp();
                locks.close().block(Await.PATIENCE);
            }

            assertThat(log.with("not fair")).hasSize(2)
                    .allSatisfy(line -> assertThat(line).contains("WARN", "not fair", "NOPERM"));
        }
    }

    @Test
    void permanentDenialsLeaveOneEntryEachInTheAclLog() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING + " resetchannels"));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(server.uri()));
        Await.until("Pub/Sub is refused", () -> locks.notifications().contains("Grant &redislock:*"));
        AtomicInteger keys = new AtomicInteger();

        Await.until("both were tried three times", () -> {
            Deployment.assertLockWorks(locks, KEY + keys.incrementAndGet());
            return deployment.adminConnection(server).aclLog().stream().filter(entry -> (Long) entry.get("count") >= 3)
                    .count() > 1;
        });

        assertThat(deployment.adminConnection(server).aclLog()).hasSize(2)
                .allSatisfy(entry -> assertThat((Long) entry.get("count")).isLessThan(15));
    }

    @ParameterizedTest
    @EnumSource
    void waitersLeaveTheirQueueWhenScriptsMayNoLongerPublish(ProtocolVersion protocol) {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        RedisClient client = deployment.closeAfterTest(RedisClient.create(server.uri()));
        client.setOptions(ClientOptions.builder().protocolVersion(protocol).build());
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        awaitMode(locks, "Pub/Sub");
        deployment.adminConnection(server).set(KEY, "other");
        LongWait wait = LongWait.parked(locks, KEY);
        Await.until("it queues", () -> deployment.adminConnection(server).dbsize() > 1);

        deployment.runCommand(server, CommandType.ACL, "SETUSER default -publish");

        Await.until("it polls and says why", () -> locks.notifications().matches("polling .*Grant .*\\+publish.*"));
        Await.until("it has left the queue", () -> deployment.adminConnection(server).dbsize() == 1);
        deployment.runCommand(server, CommandType.ACL, "SETUSER default +publish");
        awaitMode(locks, "Pub/Sub");
        wait.giveUp();
    }

    /** Like a service whose proxy serves Pub/Sub itself, and knows nothing of what scripts publish. */
    @Test
    void modeIsPollingWhereMessagesOfScriptsDoNotArrive() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        RedisURI broker = RedisURI.create(deployment.closeAfterTest(RedisServer.start()).uri());
        RedisClient client = deployment.closeAfterTest(new RedisClient(null, RedisURI.create(server.uri())) {
            @Override
            public <K, V> ConnectionFuture<StatefulRedisPubSubConnection<K, V>> connectPubSubAsync(
                    RedisCodec<K, V> codec, RedisURI uri) {
                return super.connectPubSubAsync(codec, broker);
            }
        });
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));

        Await.until("the mode is settled", () -> !locks.notifications().matches(".*(connecting|not connected).*"));

        assertThat(locks.notifications()).startsWith("polling").contains("that scripts publish do not arrive");
    }

    /** Under RESP2, Lettuce takes the notice that a slot has moved for the reply to the command in flight. */
    @Test
    void subscriptionsAreMadeAgainAfterTheirSlotHasMovedBackAndForth() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 0, ACL_WITHOUT_TRACKING));
        RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(cluster.uris().get(0)));
        client.setOptions(ClusterClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build());
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        awaitMode(locks, "Pub/Sub");
        List<String> keys = IntStream.range(0, 200).mapToObj(i -> "{slot}" + i).toList();
        keys.forEach(key -> deployment.adminConnection(cluster.masterOf(key)).set(key, "other"));
        LockOptions options = LocksFixture.PATIENT.waitAtMost(LongWait.HOUR).maxRetryDelay(Duration.ofMillis(200));
        deployment.closeAfterTest(Flux.fromIterable(keys)
                .flatMap(key -> locks.withLock(key, options, lock -> Mono.empty())
                .onErrorComplete().repeat()).subscribe()::dispose);

        for (int move = 0; move < 12; move++) {
            EmbeddedRedis target = Deployment.otherMaster(cluster, "{slot}");
            cluster.beginMove("{slot}", target);
            // REPLACE, because a redirect from the move before the last may create a key ahead of its migration.
            var source = deployment.adminConnection(cluster.masterOf("{slot}"));
            source.migrate(target.host(), target.port(), 0, 5000, MigrateArgs.Builder
                    .keys(source.clusterGetKeysInSlot(SlotHash.getSlot("{slot}"), 10_000)).replace());
            cluster.endMove("{slot}", target);
        }

        var master = deployment.adminConnection(cluster.masterOf("{slot}"));
        Await.until("each key has its subscription", () -> master.pubsubShardChannels("redislock:{slot}*").stream()
                .filter(channel -> !channel.contains("-queue-")).count() == keys.size());
    }

    @Test
    void deniedChannelsOfAFleetDoNotFloodTheAclLog() {
        EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start(ACL_WITHOUT_TRACKING + " resetchannels"));
        RedisClient client = deployment.closeAfterTest(RedisClient.create(server.uri()));
        IntStream.range(0, 30).forEach(i -> deployment.locks(ReactiveRedisLocks.builder(client)));

        Await.until("each was refused three times", () -> deployment.adminConnection(server).aclLog(200).stream()
                .filter(entry -> entry.get("reason").equals("channel"))
                .mapToLong(entry -> (Long) entry.get("count")).sum() >= 90);

        assertThat(deployment.adminConnection(server).aclLog(200)).hasSize(2);
    }

    @Test
    void deniedQueueLeavesNoFurtherEntriesInTheAclLog() {
        EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start("user locks on >secret +@all ~" + KEY));
        ReactiveRedisLocks locks = deployment.locks(Deployment.uriForUser("locks", server.uri()));
        deployment.adminConnection(server).set(KEY, "other");
        deployment.closeAfterTest(locks.acquire(KEY, LocksFixture.PATIENT.waitAtMost(Duration.ofMillis(200))).repeat()
                .subscribe()::dispose);

        Await.until("the tail was refused again", () -> deployment.adminConnection(server).aclLog().stream()
                .anyMatch(entry -> entry.get("object").toString().endsWith("tail") && (Long) entry.get("count") > 3));

        assertThat(deployment.adminConnection(server).aclLog())
                .as("the tail, the first node, and the one check of the eviction policy").hasSize(3)
                .filteredOn(entry -> entry.get("object").equals("redislock:never-set"))
                .extracting(entry -> entry.get("count")).containsExactly(1L);
    }

    @ParameterizedTest
    @ValueSource(strings = {"rename-command SPUBLISH \"\"", "maxclients 1000"})
    void classicClusterKeepsPublishingWhileItsSubscriberIsDown(String config) {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(1, 0, config));
        var admin = deployment.adminConnection(cluster.masterOf(KEY));
        ReactiveRedisLocks holder = resp2(cluster, "holder");
        ReactiveRedisLocks waiter = resp2(cluster, "waiter");
        RedisLock held = holder.acquire(KEY).block(Await.PATIENCE);
        LongWait wait = LongWait.parked(waiter, KEY);
        Await.until("it has subscribed", () -> (admin.pubsubChannels() + "" + admin.pubsubShardChannels())
                .contains("redislock:" + KEY));
        admin.configSet("maxclients", "1");
        admin.clientList().lines().filter(line -> line.contains("name=holder") && line.contains("unsubscribe"))
                .forEach(line -> admin.clientKill(KillArgs.Builder.id(Long.parseLong(line.split("[= ]")[1]))));
        Await.until("a reconnect has failed", () -> !admin.info("stats").contains("rejected_connections:0"));

        held.release().block(Await.PATIENCE);

        wait.endWithALock();
    }

    @Test
    void checkWithAKeyStaysWithinTheDocumentedAcl() {
        EmbeddedRedis server =
                deployment.closeAfterTest(EmbeddedRedis.start("user locks on >secret ~app:* -@all +evalsha +eval "
                + "+get +set +pttl +pexpire +del +ping &redislock:* +publish +subscribe +unsubscribe"));
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(server));
        proxy.answerWithError("ERR a script needs a key", false, command -> command.contains("ARGV[1], '') 0 "));
        RedisClient client = deployment.closeAfterTest(RedisClient.create(Deployment.uriForUser("locks", proxy.uri())));
        client.setOptions(ClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build());
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client).keyPrefix("app:"));

        awaitMode(locks, "Pub/Sub");
    }

    @Test
    void demotedNodeGetsNoPubSubConnection() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(1, 1));
        EmbeddedRedis old = cluster.masterOf(KEY);
        EmbeddedRedis heir = cluster.replicaOf(old);
        var admin = deployment.adminConnection(old);
        ReactiveRedisLocks locks = resp2(cluster, "locks");
        deployment.runCommand(heir, CommandType.CLUSTER, "FAILOVER TAKEOVER");
        Await.until("it is demoted", () -> admin.info("replication").contains("role:slave"));
        Deployment.awaitLock(locks, KEY);
        AtomicInteger keys = new AtomicInteger();
        Await.until("no key leads to the old node", () -> {
            admin.configResetstat();
            Deployment.assertLockWorks(locks, KEY + keys.incrementAndGet());
            return deployment.errorCount(old, "MOVED") == 0;
        });
        Await.until("Pub/Sub at the heir", () -> locks.notifications().startsWith("Pub/Sub"));
        LoggedLines logged = deployment.closeAfterTest(new LoggedLines());

        admin.clientList().lines().filter(line -> line.contains("name=locks") && line.contains("cmd=sunsubscribe"))
                .forEach(line -> admin.clientKill(KillArgs.Builder.id(Long.parseLong(line.split("[= ]")[1]))));

        assertThat(Await.within(Duration.ofSeconds(2), () -> !logged.with("rely on polling").isEmpty()))
                .as("a report of the failed attempts").isFalse();
    }

    private ReactiveRedisLocks resp2(RedisCluster cluster, String name) {
        RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(
                RedisURI.builder(RedisURI.create(cluster.uris().get(0))).withClientName(name).build()));
        client.setOptions(ClusterClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build());
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        Await.until("Pub/Sub", () -> locks.notifications().startsWith("Pub/Sub"));
        return locks;
    }

    private void assertWakes(RedisServer server, ReactiveRedisLocks locks) {
        ReactiveRedisLocks rival = deployment.locks(RedisURI.create(server.uri()));
        awaitMode(rival, locks.notifications().substring(0, 7));
        for (List<ReactiveRedisLocks> pair : List.of(List.of(locks, rival), List.of(rival, locks))) {
            RedisLock held = pair.get(0).acquireOrFail(KEY).block(Await.PATIENCE);
            LongWait wait = LongWait.parked(pair.get(1), KEY);
            held.release().block(Await.PATIENCE);
            wait.endWithALock();
        }
    }

    private static void awaitMode(ReactiveRedisLocks locks, String mode) {
        Await.until("the mode is " + mode, () -> locks.notifications().startsWith(mode));
    }
}
