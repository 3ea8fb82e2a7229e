package io.redislock.reactor.topology.failover;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.KillArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SetArgs;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.StoredLock;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** A replica is promoted that has some locks and lacks their releases. Their holder makes no further call. */
class LostReleaseTest {

    private static final LockOptions HOUR = LocksFixture.PATIENT.expiry(Duration.ofHours(1));
    private static final String[] KEYS = {"{a}plain", "{a}read", "{a}permit"};

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @ParameterizedTest
    @EnumSource(ProtocolVersion.class)
    @Tag("slow")
    @Tag("versions")
    void releasesFollowAFailoverBehindOneAddress(ProtocolVersion protocol) {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        RedisNode replica = redis.nodes().get(1);
        FaultProxy address = deployment.closeAfterTest(FaultProxy.to(redis.primary()));
        RedisClient client = deployment.closeAfterTest(RedisClient.create(address.uri()));
        client.setOptions(ClientOptions.builder().protocolVersion(protocol).build());
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        releaseUnreplicated(locks, redis.primary(), replica);
        // The replica has neither these locks nor their releases, so nothing tells this failover from a reconnect.
        Flux.range(0, 750).flatMap(call -> locks.withLock("later:" + call, HOUR, Mono::just)).blockLast(Await.PATIENCE);

        replica.promote();
        address.leadTo(replica);
        address.cut();

        awaitReleases(replica);
    }

    @Test
    void lastHoldersReleaseIsReplayedAfterHandoffs() {
        RedisServer server = deployment.closeAfterTest(EmbeddedRedis.start());
        FaultProxy address = deployment.closeAfterTest(FaultProxy.to(server));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(address.uri()));
        // Reading lock.value() would rule out a hand-off. Two holders in a row see one value only after one.
        String handedOff = Flux.range(0, 50)
                .flatMap(call -> locks.withLock(KEYS[0], HOUR, lock -> locks.query(KEYS[0])))
                .bufferUntilChanged().filter(holders -> holders.size() > 1).map(holders -> holders.get(0))
                .takeLast(1).repeat().blockFirst(Await.PATIENCE);
        awaitReleases(server);

        deployment.adminConnection(server).set(KEYS[0], handedOff);
        address.cut();

        awaitReleases(server);
    }

    @Test
    void keyThatAnotherInstanceHasTakenWithAHandlesValueStays() {
        RedisServer server = deployment.closeAfterTest(EmbeddedRedis.start());
        FaultProxy address = deployment.closeAfterTest(FaultProxy.to(server));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(address.uri()));
        String lost = locks.withLock(KEYS[0], HOUR, lock -> locks.query(KEYS[0])).block(Await.PATIENCE);
        // The latest release is checked first.
        RedisLock passedOn = locks.withLock("passed on", HOUR, Mono::just).block(Await.PATIENCE);
        deployment.locks(RedisURI.create(server.uri())).take("passed on", passedOn.value(), HOUR.expiry())
                .block(Await.PATIENCE);
        deployment.adminConnection(server).set(KEYS[0], lost);

        address.cut();
        awaitReleases(server);

        assertThat(deployment.adminConnection(server).get("passed on")).isEqualTo(passedOn.value());
    }

    @Test
    void keyThatNowHasAnotherTypeIsNotReadAgain() {
        RedisServer server = deployment.closeAfterTest(EmbeddedRedis.start());
        FaultProxy address = deployment.closeAfterTest(FaultProxy.to(server));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(address.uri()));
        RedisLock lost = locks.acquireOrFail(KEYS[0], HOUR).block(Await.PATIENCE);
        String value = deployment.adminConnection(server).get(KEYS[0]);
        lost.release().then(locks.acquireOrFail("foreign", HOUR)).flatMap(RedisLock::release).block(Await.PATIENCE);
        deployment.adminConnection(server).set(KEYS[0], value);
        deployment.adminConnection(server).hset("foreign", "holder", "another library");

        address.cut();
        awaitReleases(server);

        assertThat(deployment.adminConnection(server).info("errorstats").lines())
                .contains("errorstat_WRONGTYPE:count=1");
    }

    @Test
    void replayLeavesNoFreeKeyInTheTrackingTable() {
        RedisServer server = deployment.closeAfterTest(EmbeddedRedis.start());
        FaultProxy address = deployment.closeAfterTest(FaultProxy.to(server));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(address.uri()));
        RedisLock lost = locks.acquireOrFail(KEYS[0], HOUR).block(Await.PATIENCE);
        String value = deployment.adminConnection(server).get(KEYS[0]);
        lost.release().block(Await.PATIENCE);
        for (LockOptions kind : List.of(HOUR, HOUR.readLock(), HOUR.permits(2))) {
            locks.acquireOrFail("free:" + UUID.randomUUID(), kind).flatMap(RedisLock::release).block(Await.PATIENCE);
        }
        deployment.adminConnection(server).set(KEYS[0], value);
        long before = trackedKeys(server);

        address.cut();
        awaitReleases(server);

        assertThat(trackedKeys(server)).isLessThanOrEqualTo(before);
        assertThat(deployment.adminConnection(server).scan().getKeys()).noneMatch(key -> key.startsWith("free:"));
    }

    private long trackedKeys(RedisServer server) {
        return deployment.adminConnection(server).info("stats").lines()
                .filter(line -> line.startsWith("tracking_total_keys:"))
                .mapToLong(line -> Long.parseLong(line.substring(line.indexOf(':') + 1))).findAny().orElseThrow();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void releasesFollowAPrimaryThatIsDemotedAndKeepsItsClients() {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        RedisNode old = redis.primary();
        RedisNode replica = redis.nodes().get(1);
        releaseUnreplicated(deployment.locks(RedisURI.create(old.uri()), RedisURI.create(replica.uri())), old, replica);

        assertReleasesFollow(old, replica, () -> {
            replica.promote();
            old.replicaOf(replica);
        });
    }

    /** The old primary cannot reach the new one, so it has the releases. A check that counted would last 15 s. */
    @Test
    @Tag("slow")
    void releasesOutlastTheirCheckOnAReadOnlyServer() {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        RedisNode old = redis.primary();
        RedisNode replica = redis.nodes().get(1);
        FaultProxy address = deployment.closeAfterTest(FaultProxy.to(old));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(address.uri()));
        releaseUnreplicated(locks, old, replica);
        replica.promote();
        deployment.runCommand(replica, CommandType.ACL, "SETUSER default -psync -sync");
        old.replicaOf(replica);

        address.cut();
        Await.until("the keys are checked", () -> deployment.errorCount(old, "READONLY") >= KEYS.length);
        Mono.delay(Duration.ofSeconds(16)).block();
        assertThat(locks.inspect(KEYS[0]).block(Await.PATIENCE).isHeld()).isFalse();
        assertThat(locks.lastOutage()).isEmpty();
        address.leadTo(replica);
        address.cut();

        awaitReleases(replica);
    }

    @Test
    @Tag("slow")
    void releasesFollowSentinel() {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        Sentinels sentinels = deployment.closeAfterTest(Sentinels.watch(redis));
        RedisNode replica = redis.nodes().get(1);
        releaseUnreplicated(deployment.locks(RedisURI.create(sentinels.uri())), redis.primary(), replica);

        assertReleasesFollow(redis.primary(), replica, sentinels::failover);
    }

    @Test
    @Tag("slow")
    void releasesFollowSentinelQuicklyAfterACrash() {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        Sentinels sentinels = deployment.closeAfterTest(Sentinels.watch(redis));
        RedisNode old = redis.primary();
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(sentinels.uri()));
        releaseUnreplicated(locks, old, redis.nodes().get(1));
        Flux.range(0, 750).flatMap(call -> locks.withLock("later:" + call, HOUR, Mono::just)).blockLast(Await.PATIENCE);

        old.kill();

        awaitReleases(sentinels.primaryOtherThan(old));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void lostPermitsAreFreedBesideALiveOneWhileMemoryIsFull() {
        RedisServer server = deployment.closeAfterTest(EmbeddedRedis.start());
        FaultProxy address = deployment.closeAfterTest(FaultProxy.to(server));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(address.uri()));
        List<RedisLock> permits =
                locks.acquireOrFail("pool", HOUR.permits(3)).repeat(2).collectList().block(Await.PATIENCE);
        String withAll = deployment.adminConnection(server).get("pool");
        permits.get(0).release().then(permits.get(1).release()).block(Await.PATIENCE);
        deployment.adminConnection(server).set("pool", withAll, SetArgs.Builder.keepttl());
        deployment.adminConnection(server).configSet("maxmemory", "1");

        address.cut();

        String live = permits.get(2).value();
        Await.until("the released permits are gone",
                () -> StoredLock.parse(deployment.adminConnection(server).get("pool"),
                deployment.adminConnection(server).pttl("pool")).leases().keySet().equals(Set.of(live)));
        assertThat(permits.get(2).release().block(Await.PATIENCE)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Tag("slow")
    void releasesFollowTheSlotsOfACluster(boolean masterDies) {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start());
        EmbeddedRedis old = cluster.masterOf(KEYS[0]);
        EmbeddedRedis replica = cluster.replicaOf(old);
        releaseUnreplicated(deployment.locks(cluster), old, replica);

        assertReleasesFollow(old, replica, () -> {
            if (masterDies) {
                old.kill();
            }
            deployment.runCommand(replica, CommandType.CLUSTER, "FAILOVER TAKEOVER");
        });
    }

    private void releaseUnreplicated(ReactiveRedisLocks locks, RedisServer primary, RedisServer replica) {
        List<RedisLock> held = Flux.concat(locks.acquireOrFail(KEYS[0], HOUR),
                locks.acquireOrFail(KEYS[1], HOUR.readLock()), locks.acquireOrFail(KEYS[2], HOUR.permits(2)))
                .collectList().block(Await.PATIENCE);
        Await.until("the replica has the locks", () -> locksOn(replica) == KEYS.length);
        deployment.runCommand(primary, CommandType.ACL, "SETUSER default -psync -sync");
        deployment.adminConnection(primary).clientKill(KillArgs.Builder.typeSlave());

        held.forEach(lock -> assertThat(lock.release().block(Await.PATIENCE)).isTrue());
        Deployment.assertLockWorks(locks, KEYS[0]); // so the release that matters is not the last of its key
        assertThat(locksOn(replica)).isEqualTo(KEYS.length);
    }

    private void assertReleasesFollow(RedisServer old, RedisServer promoted, Runnable failover) {
        try (LoggedLines log = new LoggedLines()) {
            failover.run();

            awaitReleases(promoted);
            Await.until("the change is logged", () -> !log.with("Leaving the primary").isEmpty());
            assertThat(log.with("Leaving the primary")).singleElement().asString().contains(":" + old.port() + ": ");
            assertThat(log.with("{a}")).isEmpty();
        }
    }

    private void awaitReleases(RedisServer promoted) {
        Await.until("the new primary has the releases", () -> locksOn(promoted) == 0);
    }

    /** Unlike EXISTS, SCAN is not redirected by the replica of a Cluster. */
    private long locksOn(RedisServer server) {
        return deployment.adminConnection(server).scan().getKeys().stream().filter(List.of(KEYS)::contains).count();
    }
}
