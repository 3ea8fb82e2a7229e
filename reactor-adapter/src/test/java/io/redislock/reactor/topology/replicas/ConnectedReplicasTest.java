package io.redislock.reactor.topology.replicas;

import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.protocol.CommandType;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.SlotRange;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;

import static io.redislock.reactor.topology.replicas.Replicas.awaitFailure;
import static io.redislock.reactor.topology.replicas.Replicas.freshKey;
import static io.redislock.reactor.topology.replicas.Replicas.get;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

/** Which connections of a primary {@link LockOptions#connectedReplicas()} waits for, during resyncs and migrations. */
class ConnectedReplicasTest {

    private static final LockOptions CONNECTED = LocksFixture.PATIENT.connectedReplicas();
    private static final Duration SHORT_TIMEOUT = Duration.ofMillis(400);
    /** Long enough for a loading replica to be recognized by its keep-alives. */
    private static final Duration LONG_TIMEOUT = Duration.ofMillis(1600);
    /** Puts all locks into one slot. */
    private static final String TAG = "{b}";
    private static final String SLOW_LOAD = "key-load-delay 200000";
    /** Keep-alives follow every 2 MB by default, which a small snapshot never reaches. */
    private static final String KEEP_ALIVES = "loading-process-events-interval-bytes 1024";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @ParameterizedTest
    @CsvSource({"0,yes", "1,yes", "1,no"})
    @Tag("slow")
    void leasesSurviveWhileANewReplicaLoads(int healthy, String diskless) {
        EmbeddedRedis primary = primary("repl-diskless-sync " + diskless);
        List<EmbeddedRedis> others = IntStream.range(0, healthy).mapToObj(i -> syncedReplica(primary)).toList();
        ReactiveRedisLocks locks = locks(primary);
        List<RedisLock> held = hold(locks);

        awaitListed(primary, follow(primary, SLOW_LOAD), "offset=0,");

        assertLocksWork(locks, held);
        assertFails(locks, CONNECTED.replicas(healthy + 1).commandTimeout(SHORT_TIMEOUT), healthy, healthy + 1);
        for (EmbeddedRedis other : others) {
            other.pause();
            assertFails(locks, CONNECTED.commandTimeout(SHORT_TIMEOUT), 0, 1);
        }
    }

    @Test
    @Tag("slow")
    void replicaThatLoadedBeforeTheFirstCallCountsOnceItHasFinished() {
        EmbeddedRedis primary = primary();
        EmbeddedRedis replica = follow(primary, SLOW_LOAD, KEEP_ALIVES);
        awaitListed(primary, replica, "offset=0,");
        ReactiveRedisLocks locks = locks(primary);

        assertLocksWork(locks, hold(locks));
        assertThat(deployment.adminConnection(replica).info("persistence")).contains("\nloading:1");

        deployment.adminConnection(replica).configSet("key-load-delay", "0");
        awaitListed(primary, replica, "offset=[1-9]");
        replica.pause();
        assertFails(locks, CONNECTED.commandTimeout(SHORT_TIMEOUT), 0, 1);
    }

    @Test
    @Tag("slow")
    void leasesSurviveTheFullResyncOfAKnownReplica() {
        EmbeddedRedis primary = primary();
        EmbeddedRedis replica = syncedReplica(primary);
        ReactiveRedisLocks locks = locks(primary);
        List<RedisLock> held = hold(locks);

        deployment.adminConnection(replica).replicaofNoOne();
        deployment.runCommand(replica, CommandType.CONFIG, "SET " + SLOW_LOAD);
        deployment.adminConnection(replica).replicaof(primary.host(), primary.port());
        awaitListed(primary, replica, "offset=0,");

        assertLocksWork(locks, held);
    }

    @Tag("slow")
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void knownReplicaThatReconnectsWithoutASnapshotStillCounts(boolean freezes) {
        EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start("repl-diskless-sync-delay 0"));
        FaultProxy link = deployment.closeAfterTest(FaultProxy.to(primary));
        EmbeddedRedis replica = deployment.closeAfterTest(EmbeddedRedis.start());
        deployment.adminConnection(replica).replicaof(link.host(), link.port());
        deployment.adminConnection(primary).set("first", "write");
        Await.until("it has acknowledged", () -> deployment.adminConnection(primary).set("x", "y") != null
                && deployment.adminConnection(primary).info("replication")
                        .matches("(?s).*state=online,offset=[1-9].*"));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(primary.uri()));
        LockOptions connected = CONNECTED.commandTimeout(Duration.ofSeconds(2));
        assertThat(locks.acquire("before", CONNECTED).block(Await.PATIENCE)).isNotNull();

        link.answerWith(command -> {
            if (command.startsWith("PSYNC")) { // it acknowledges nothing until it has the reply
                link.delayReplies(freezes ? Await.PATIENCE : Duration.ofMillis(1500));
            }
            return null;
        });
        link.cut();
        Await.until("it is back",
                () -> deployment.adminConnection(primary).info("replication").contains("state=online,offset=0,"));
        assertThat(deployment.adminConnection(primary).info("stats")).contains("sync_full:1\r", "sync_partial_ok:1\r");
        if (freezes) {
            replica.pause();
            assertFails(locks, connected, 0, 1);
        } else {
            assertThat(locks.acquire("after", CONNECTED).block(Await.PATIENCE)).isNotNull();
            assertThat(deployment.adminConnection(replica).exists("after")).as("the replica has the lock").isOne();
        }
    }

    /** The primary lists it with offset 0, like one that loads. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void replicaThatFrozeBeforeTheFirstWriteCounts() {
        EmbeddedRedis primary = primary();
        EmbeddedRedis replica = syncedReplica(primary);
        ReactiveRedisLocks locks = locks(primary);

        replica.pause();

        assertFails(locks, CONNECTED.commandTimeout(LONG_TIMEOUT), 0, 1);
        awaitListed(primary, replica, "offset=0,");
    }

    /** It stays in touch without making progress, like one that loads. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void laggingReplicaCounts() {
        EmbeddedRedis primary = primary();
        EmbeddedRedis replica = syncedReplica(primary);
        ReactiveRedisLocks locks = locks(primary);
        deployment.adminConnection(primary).set("first", "write");
        awaitListed(primary, replica, "offset=[1-9]");

        deployment.runCommand(replica, CommandType.CLIENT, "PAUSE 600000 WRITE");

        assertFails(locks, CONNECTED.commandTimeout(LONG_TIMEOUT), 0, 1);
        deployment.runCommand(replica, CommandType.CLIENT, "UNPAUSE");
        assertLocksWork(locks, hold(locks));
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    @Tag("thorough")
    void leasesSurviveTheMigrationOfAnotherSlot(int replicas) {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 0));
        assumeTrue(cluster.canMigrateAtomically(), "needs Redis 8.4 or Valkey 9");
        EmbeddedRedis source = cluster.masterOf(TAG);
        EmbeddedRedis target = Deployment.otherMaster(cluster, TAG);
        List<EmbeddedRedis> followers = IntStream.range(0, replicas).mapToObj(i -> cluster.addReplica(source)).toList();
        fill(source, "{f}", 100);
        followers.forEach(replica -> awaitListed(source, replica, "offset=[1-9]"));
        ReactiveRedisLocks locks = deployment.locks(cluster);
        List<RedisLock> held = hold(locks);
        List<SlotRange> slots = cluster.slotsOf(source);

        deployment.adminConnection(source).configSet("rdb-key-save-delay", "100000");
        deployment.adminConnection(source).configResetstat();
        cluster.beginAtomicMigration(new SlotRange(SlotHash.getSlot("f"), SlotHash.getSlot("f")), target);
        Await.until("the slot is being sent",
                () -> !deployment.adminConnection(source).info("stats").contains("total_forks:0"));
        target.pause(); // or a slow test would see the migration end

        assertLocksWork(locks, held);
        for (EmbeddedRedis replica : followers) {
            replica.pause();
            assertFails(locks, CONNECTED.commandTimeout(SHORT_TIMEOUT), 0, 1);
        }
        assertThat(cluster.slotsOf(source)).isEqualTo(slots);
    }

    /** Has a snapshot that takes minutes to load slowly, and no pings that would move its offset. */
    private EmbeddedRedis primary(String... config) {
        EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start(config));
        deployment.runCommand(primary, CommandType.CONFIG,
                "SET repl-diskless-sync-delay 0 rdbcompression no repl-ping-replica-period 600");
        fill(primary, "data", 600);
        return primary;
    }

    private void fill(EmbeddedRedis server, String prefix, int keys) {
        deployment.adminConnection(server).mset(IntStream.range(0, keys).boxed()
                .collect(Collectors.toMap(i -> prefix + i, i -> "x".repeat(1024))));
    }

    private EmbeddedRedis follow(EmbeddedRedis primary, String... config) {
        EmbeddedRedis replica = deployment.closeAfterTest(EmbeddedRedis.start(config));
        deployment.adminConnection(replica).replicaof(primary.host(), primary.port());
        return replica;
    }

    private EmbeddedRedis syncedReplica(EmbeddedRedis primary) {
        EmbeddedRedis replica = follow(primary);
        Await.until("it has loaded",
                () -> deployment.adminConnection(replica).info("replication").contains("link_status:up"));
        awaitListed(primary, replica, "");
        return replica;
    }

    private void awaitListed(EmbeddedRedis primary, EmbeddedRedis replica, String offset) {
        Pattern line = Pattern.compile("port=" + replica.port() + ",state=online," + offset);
        Await.until("the primary lists " + line,
                () -> line.matcher(deployment.adminConnection(primary).info("replication")).find());
    }

    private ReactiveRedisLocks locks(EmbeddedRedis primary) {
        return deployment.locks(RedisURI.create(primary.uri()));
    }

    private static List<RedisLock> hold(ReactiveRedisLocks locks) {
        return get(Flux.range(0, 20).flatMap(i -> locks.acquireOrFail(TAG + freshKey(), CONNECTED)).collectList());
    }

    private static void assertLocksWork(ReactiveRedisLocks locks, List<RedisLock> held) {
        assertThat(get(Flux.fromIterable(held).flatMap(lock -> lock.extend(CONNECTED.expiry())).collectList()))
                .hasSize(20).containsOnly(true);
        assertThat(hold(locks)).hasSize(20);
    }

    private static void assertFails(ReactiveRedisLocks locks, LockOptions options, int acknowledged, int required) {
        awaitFailure("only " + acknowledged + " of " + required + " replicas",
                () -> locks.acquire(TAG + freshKey(), options));
    }
}
