package io.redislock.reactor.topology.managed;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.KillArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.ProtocolVersion;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockScript;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.reactor.support.ServerMonitor;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Mono;

/** Without tracking, on each topology. The waiters retry only after an hour, so it takes a message to wake them. */
@Tag("slow")
class PubSubTest {

    private static final String ACL_WITHOUT_TRACKING =
            "user default on nopass ~* resetchannels &redislock:* &__sentinel__:hello +@all -client|tracking";
    private static final String KEY = "orders";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @ParameterizedTest
    @EnumSource
    void eachKindIsWoken(ProtocolVersion protocol) {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        ReactiveRedisLocks holder = locks(server.uri(), protocol);
        ReactiveRedisLocks waiter = locks(server.uri(), protocol);
        LockOptions exclusive = LongWait.SCHEDULE;
        for (List<LockOptions> kinds : List.of(List.of(exclusive, exclusive.fenced()),
                List.of(exclusive, exclusive.readLock()), List.of(exclusive.readLock(), exclusive),
                List.of(exclusive.permits(1), exclusive.permits(1)),
                List.of(exclusive.holdAtLeast(Duration.ofMillis(300)), exclusive))) {
            RedisLock held = holder.acquire(KEY, kinds.get(0)).block(Await.PATIENCE);
            assertWoken(server, held, waiter, LongWait.begin(waiter, KEY, kinds.get(1)));
        }
    }

    @Test
    void processesAreServedInOrder() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        RedisLock held = locks(server.uri(), ProtocolVersion.RESP3).acquire(KEY).block(Await.PATIENCE);
        List<LongWait> waits = Stream.of(ProtocolVersion.RESP2, ProtocolVersion.RESP3, ProtocolVersion.RESP2)
                .map(protocol -> LongWait.parked(locks(server.uri(), protocol), KEY)).toList();
        Await.until("two listen to their predecessors",
                () -> deployment.adminConnection(server).pubsubChannels("*:redislock-queue-*").size() == 2);
        AtomicInteger messages = new AtomicInteger();
        var listener = deployment.closeAfterTest(RedisClient.create(server.uri())).connectPubSub();
        listener.addListener(new RedisPubSubAdapter<>() {
            @Override
            public void message(String pattern, String channel, String message) {
                messages.addAndGet(channel.startsWith("redislock:" + KEY) ? 1 : 0);
            }
        });
        listener.sync().psubscribe("redislock:*");

        held.release().block(Await.PATIENCE);

        waits.forEach(LongWait::endWithALock);
        Await.until("all have unsubscribed", () -> deployment.adminConnection(server).pubsubChannels().isEmpty());
        listener.sync().ping();
        assertThat(messages).as("four releases and three places").hasValue(7);
    }

    @Test
    void onlyWaitingSubscribes() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        ReactiveRedisLocks locks = locks(server.uri(), ProtocolVersion.RESP3);
        deployment.adminConnection(server).set(KEY, "other");
        deployment.adminConnection(server).configResetstat();

        Deployment.assertLockWorks(locks, "free");
        assertThat(locks.acquire(KEY, LocksFixture.PATIENT.noWait()).blockOptional()).isEmpty();

        LocksFixture.settle(locks, KEY);
        assertThat(deployment.adminConnection(server).info("commandstats")).doesNotContain("cmdstat_subscribe");
        locks.close().block(Await.PATIENCE);
        Await.until("both connections are closed",
                () -> deployment.adminConnection(server).clientList().lines().count() == 1);
    }

    @Test
    void trackingNeedsNoPubSub() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start());
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(server.uri()));

        Deployment.assertLockWorks(locks, KEY);

        assertThat(locks.notifications()).isEqualTo("client tracking");
        assertThat(deployment.adminConnection(server).info("commandstats")).doesNotContain("publish", "subscribe");
        assertThat(deployment.adminConnection(server).clientList().lines()).hasSize(2);
    }

    @Test
    void releaseWhileTheSubscriberIsDisconnectedIsNoticed() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        RedisLock held = locks(server.uri(), ProtocolVersion.RESP2).acquire(KEY).block(Await.PATIENCE);
        LongWait wait = LongWait.begin(locks(server.uri(), ProtocolVersion.RESP2), KEY);
        Await.until("it has subscribed", () -> isSubscribed(server));

        assertThat(deployment.adminConnection(server).clientKill(KillArgs.Builder.typePubsub())).isOne();
        held.release().block(Await.PATIENCE);

        wait.endWithALock();
    }

    @Test
    void waiterIsWokenAfterBothConnectionsWereKilledAndClosingLeavesNone() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        ReactiveRedisLocks holder = locks(server.uri(), ProtocolVersion.RESP3);
        ReactiveRedisLocks waiter = locks(server.uri(), ProtocolVersion.RESP3);
        RedisLock held = holder.acquire(KEY).block(Await.PATIENCE);
        LongWait wait = LongWait.begin(waiter, KEY);
        Await.until("it has subscribed", () -> isSubscribed(server));

        deployment.adminConnection(server).clientKill(KillArgs.Builder.user("default"));
        Deployment.awaitLock(holder, "other");

        assertWoken(server, held, waiter, wait);
        holder.close().and(waiter.close()).block(Await.PATIENCE);
        Await.until("all connections are closed",
                () -> deployment.adminConnection(server).clientList().lines().count() == 1);
    }

    @Test
    void subscriptionsFitABoundedRequestQueue() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(server));
        AtomicInteger subscriptions = new AtomicInteger();
        proxy.answerWithError("ERR never", false, command -> command.matches("SUBSCRIBE redislock:" + KEY + "\\d+")
                && subscriptions.incrementAndGet() < 0);
        RedisClient client = deployment.closeAfterTest(RedisClient.create(proxy.uri()));
        client.setOptions(ClientOptions.builder().requestQueueSize(16).build());
        ReactiveRedisLocks locks = listening(ReactiveRedisLocks.builder(client));
        List<String> keys = IntStream.range(0, 600).mapToObj(i -> KEY + i).toList();
        var redis = deployment.adminConnection(server);
        redis.mset(keys.stream().collect(Collectors.toMap(key -> key, key -> "other")));
        redis.configResetstat();

        List<LongWait> waits = keys.stream().map(key -> LongWait.begin(locks, key)).toList();
        Await.until("it has subscribed", () -> redis.pubsubChannels("redislock:" + KEY + "*").size() == keys.size());
        waits.forEach(LongWait::giveUp);
        Await.until("it has unsubscribed", () -> redis.pubsubChannels().isEmpty());

        assertThat(subscriptions).hasValue(600);
        assertThat(locks.notifications()).startsWith("Pub/Sub");
        assertThat(redis.info("stats").lines()).contains("total_connections_received:0");
    }

    @Test
    void revokedPermissionDisturbsNoLock() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        ReactiveRedisLocks locks = locks(server.uri(), ProtocolVersion.RESP3);
        RedisLock held = locks(server.uri(), ProtocolVersion.RESP3).acquire(KEY).block(Await.PATIENCE);
        deployment.runCommand(server, CommandType.ACL, "SETUSER default -@pubsub");

        LongWait wait = LongWait.begin(locks, KEY, LocksFixture.PATIENT.waitAtMost(LongWait.HOUR));

        Await.until("it polls", () -> locks.notifications().startsWith("polling"));
        assertThat(held.release().block(Await.PATIENCE)).isTrue();
        wait.endWithALock();
    }

    /** Only the plain script is cached, and no other can be loaded. */
    @Test
    void rejectedScriptIsReplacedByThePlainOne() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING));
        Stream.of(LockScript.values())
                .forEach(script -> deployment.adminConnection(server).scriptLoad(script.source()));
        ReactiveRedisLocks locks = locks(server.uri(), ProtocolVersion.RESP3);
        deployment.runCommand(server, CommandType.ACL, "SETUSER default -eval");

        assertThat(locks.acquire(KEY).flatMap(RedisLock::release).block(Await.PATIENCE)).isTrue();

        assertThat(locks.notifications()).startsWith("polling");
    }

    @Test
    @Tag("thorough")
    void subscriptionFollowsASentinelFailover() {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1, ACL_WITHOUT_TRACKING));
        Sentinels sentinels = deployment.closeAfterTest(Sentinels.watch(redis));
        ReactiveRedisLocks holder = locks(sentinels.uri(), ProtocolVersion.RESP3);
        ReactiveRedisLocks waiter = locks(sentinels.uri(), ProtocolVersion.RESP2);
        RedisLock held = holder.acquire(KEY, LocksFixture.PATIENT.replicas(1)).block(Await.PATIENCE);
        LongWait wait = LongWait.parked(waiter, KEY);
        var old = redis.primary();

        var promoted = sentinels.failover();
        old.kill();

        Deployment.awaitLock(holder, "other");
        assertWoken(promoted, held, waiter, wait);
    }

    @Test
    @Tag("thorough")
    void subscriptionFollowsAClusterFailover() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(3, 1, ACL_WITHOUT_TRACKING));
        ReactiveRedisLocks holder = locks(cluster, ProtocolVersion.RESP3);
        RedisLock held = holder.acquire(KEY, LocksFixture.PATIENT.connectedReplicas()).block(Await.PATIENCE);
        ReactiveRedisLocks waiter = locks(cluster, ProtocolVersion.RESP2);
        LongWait wait = LongWait.begin(waiter, KEY);
        Await.until("it has subscribed", () -> isSubscribed(cluster.masterOf(KEY)));

        EmbeddedRedis promoted = cluster.failover(cluster.masterOf(KEY));

        assertWoken(promoted, held, waiter, wait);
    }

    @ParameterizedTest
    @EnumSource
    void releaseIsPublishedWhileTheConnectionToANewMasterOpens(ProtocolVersion protocol) {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(1, 1, ACL_WITHOUT_TRACKING));
        ReactiveRedisLocks holder = locks(cluster, protocol);
        holder.take(KEY, "owner", LongWait.HOUR).block(Await.PATIENCE);
        EmbeddedRedis promoted = cluster.failover(cluster.masterOf(KEY));
        Queue<String> commands = new ConcurrentLinkedQueue<>();
        ServerMonitor monitor = deployment.closeAfterTest(
                ServerMonitor.withScripts(promoted, (time, command) -> commands.add(String.join(" ", command))));
        promoted.pause();
        holder.query(KEY).subscribe();
        Await.until("it is redirected", () -> holder.notifications().equals("polling (still connecting)"));

        var released = holder.release(KEY, "owner").toFuture();
        promoted.resume();

        assertThat(released).succeedsWithin(Await.PATIENCE).isEqualTo(true);
        monitor.awaitEcho(deployment.adminConnection(promoted).echo("done"));
        assertThat(commands).anyMatch(command -> command.startsWith("SPUBLISH redislock:" + KEY));
    }

    @ParameterizedTest
    @EnumSource
    void subscriptionFollowsItsSlot(ProtocolVersion protocol) {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 0, ACL_WITHOUT_TRACKING));
        RedisLock held = locks(cluster, protocol).acquire(KEY).block(Await.PATIENCE);
        ReactiveRedisLocks waiter = locks(cluster, protocol);
        LongWait wait = LongWait.begin(waiter, KEY);
        Await.until("it has subscribed", () -> isSubscribed(cluster.masterOf(KEY)));
        EmbeddedRedis target = Deployment.otherMaster(cluster, KEY);

        cluster.moveSlot(KEY, target);

        assertWoken(target, held, waiter, wait);
    }

    /** The importing node publishes in its own shard, so a process would wait a second for each turn. */
    @Test
    void processesPollInsteadOfQueueingWhileTheSlotMigrates() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 0, ACL_WITHOUT_TRACKING));
        EmbeddedRedis target = Deployment.otherMaster(cluster, KEY);
        List<ReactiveRedisLocks> fleet = Stream.generate(() -> locks(cluster, ProtocolVersion.RESP3)).limit(4).toList();
        cluster.beginMove(KEY, target);
        AtomicInteger grants = new AtomicInteger();

        fleet.forEach(locks -> deployment.closeAfterTest(locks.withLock(KEY, lock -> Mono.delay(Duration.ofMillis(5)))
                .retry().repeat().subscribe(done -> grants.incrementAndGet())::dispose));

        Await.until("the lock is granted more often than once per renewal of the queue", () -> grants.get() > 300);
        cluster.moveKeys(KEY, target);
        cluster.endMove(KEY, target);
        Await.until("they queue again", () -> deployment.adminConnection(target).dbsize() > 2);
    }

    @Test
    void clusterWithoutShardedChannelsUsesClassicOnes() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(1, 0, "rename-command SPUBLISH \"\""));
        RedisLock held = locks(cluster, ProtocolVersion.RESP2).acquire(KEY).block(Await.PATIENCE);
        ReactiveRedisLocks waiter = locks(cluster, ProtocolVersion.RESP2);

        assertWoken(cluster.masterOf(KEY), held, waiter, LongWait.begin(waiter, KEY));
    }

    @Test
    void redlockIsWoken() {
        List<RedisServer> servers =
                Stream.generate(() -> deployment.closeAfterTest(RedisServer.start(ACL_WITHOUT_TRACKING))).limit(3)
                .toList();
        List<RedisClient> clients = servers.stream()
                .map(each -> deployment.closeAfterTest(RedisClient.create(each.uri())))
                .toList();
        RedisLock held = listening(ReactiveRedisLocks.builder(clients)).acquire(KEY).block(Await.PATIENCE);
        ReactiveRedisLocks waiter = listening(ReactiveRedisLocks.builder(clients));

        assertWoken(servers.get(0), held, waiter, LongWait.begin(waiter, KEY));
    }

    private void assertWoken(RedisServer server, RedisLock held, ReactiveRedisLocks waiter, LongWait wait) {
        Await.until("it has subscribed", () -> isSubscribed(server));
        LocksFixture.settle(waiter, KEY);
        assertThat(wait.isOver()).isFalse();
        assertThat(held.release().block(Await.PATIENCE)).isTrue();
        wait.endWithALock();
        Await.until("it has unsubscribed", () -> !isSubscribed(server));
    }

    private boolean isSubscribed(RedisServer server) {
        var redis = deployment.adminConnection(server);
        return !redis.pubsubChannels("redislock:" + KEY).isEmpty()
                || !redis.pubsubShardChannels("redislock:" + KEY + ":????").isEmpty();
    }

    private ReactiveRedisLocks locks(String uri, ProtocolVersion protocol) {
        RedisClient client = deployment.closeAfterTest(RedisClient.create(uri));
        client.setOptions(ClientOptions.builder().protocolVersion(protocol).build());
        return listening(ReactiveRedisLocks.builder(client));
    }

    private ReactiveRedisLocks locks(RedisCluster cluster, ProtocolVersion protocol) {
        RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(cluster.uris().get(0)));
        client.setOptions(ClusterClientOptions.builder().protocolVersion(protocol).build());
        return listening(ReactiveRedisLocks.builder(client));
    }

    private ReactiveRedisLocks listening(ReactiveRedisLocks.Builder builder) {
        ReactiveRedisLocks locks = deployment.locks(builder);
        Await.until("it uses Pub/Sub", () -> locks.notifications().startsWith("Pub/Sub"));
        return locks;
    }
}
