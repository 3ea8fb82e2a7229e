package io.redislock.testsupport;

import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.StatefulRedisClusterConnection;
import java.io.IOException;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

@Tag("thorough")
class RedisClusterTest {

    private static RedisCluster redis;

    @BeforeAll
    static void start() {
        redis = RedisCluster.start();
    }

    @AfterAll
    static void close() {
        redis.close();
    }

    @Test
    void clientFindsTheMasterOfEachKey() {
        Set<EmbeddedRedis> masters = new HashSet<>();
        RedisClusterClient client = RedisClusterClient.create(redis.uris().get(0));
        try (StatefulRedisClusterConnection<String, String> connection = client.connect()) {
            for (int i = 0; i < 20; i++) {
                String key = "key " + i;
                assertThat(connection.sync().set(key, "value")).isEqualTo("OK");
                EmbeddedRedis master = redis.masterOf(key);
                assertThat(RedisCommand.answer(master, "GET \"" + key + "\"")).contains("value");
                masters.add(master);
            }
        } finally {
            client.shutdown();
        }
        assertThat(masters).hasSize(3);
    }

    @Test
    void slotMovesWithItsKeysWhileItsOldMasterSendsClientsAfterThem() {
        String key = "{moved}:1";
        EmbeddedRedis source = redis.masterOf(key);
        EmbeddedRedis target = masterBeside(source);
        assertThat(RedisCommand.answer(source, "SET " + key + " value PX 600000")).startsWith("+OK");
        redis.beginMove(key, target);
        assertThat(RedisCommand.answer(source, "GET " + key)).contains("value");
        assertThat(RedisCommand.answer(source, "GET {moved}:2")).startsWith("-ASK ");
        redis.moveKeys(key, target);
        assertThat(RedisCommand.answer(source, "GET " + key)).startsWith("-ASK ");
        assertThat(redis.masterOf(key)).isSameAs(source);
        redis.endMove(key, target);
        assertThat(redis.masterOf(key)).isSameAs(target);
        assertThat(RedisCommand.answer(target, "GET " + key)).contains("value");
        assertThat(RedisCommand.answer(source, "GET " + key)).startsWith("-MOVED ");

        redis.moveSlot(key, source);
        assertThat(redis.masterOf(key)).isSameAs(source);
        assertThat(RedisCommand.answer(source, "GET " + key)).contains("value");
    }

    private static EmbeddedRedis masterBeside(EmbeddedRedis master) {
        return IntStream.iterate(0, i -> i + 1)
                .mapToObj(i -> redis.masterOf("key " + i))
                .filter(node -> node != master)
                .findFirst()
                .orElseThrow();
    }

    @Test
    void failoverThereAndBackLosesNoWrite() throws IOException {
        for (int i = 0; i < 4; i++) {
            EmbeddedRedis old = redis.masterOf("counter");
            CompletableFuture<String> last = new CompletableFuture<>();
            try (RespSocket client = new RespSocket(old.host(), old.port())) {
                String first = client.call("INCR", "counter");
                new Thread(() -> last.complete(countUntilRefused(client, first))).start();
                EmbeddedRedis master = redis.failover(old);
                assertThat(RedisCommand.answer(master, "GET counter")).contains("\r\n" + last.join() + "\r\n");
                assertThat(redis.masterOf("counter")).isSameAs(master).isNotSameAs(old);
                assertThat(redis.replicaOf(master)).isSameAs(old);
            }
        }
    }

    /** Returns the last number that the server confirmed. */
    private static String countUntilRefused(RespSocket client, String first) {
        String last = first;
        try {
            for (String reply = first; !reply.startsWith("-MOVED "); reply = client.call("INCR", "counter")) {
                last = reply;
            }
            return last;
        } catch (IOException e) {
            return e.toString();
        }
    }

    @Test
    void killedMasterIsReplacedByItsReplicaAndFollowsItWhenRestarted() {
        EmbeddedRedis old = redis.masterOf("key");
        EmbeddedRedis replica = redis.replicaOf(old);
        old.kill();
        assertThat(redis.masterOtherThan(old, "key")).isSameAs(replica);
        assertThat(RedisCommand.answer(replica, "SET key value")).startsWith("+OK");
        old.restart();
        assertThat(redis.replicaOf(replica)).isSameAs(old);
        assertThat(redis.masterOf("key")).isSameAs(replica);
    }

    @Test
    void pausedMasterIsReplacedAndFollowsItsReplicaWhenResumed() {
        EmbeddedRedis old = redis.masterOf("key");
        old.pause();
        EmbeddedRedis master = redis.masterOtherThan(old, "key");
        old.resume();
        assertThat(redis.replicaOf(master)).isSameAs(old);
        assertThat(redis.masterOf("key")).isSameAs(master);
    }

    @Test
    void shardIsAddedAndRemovedWithoutLosingKeys() {
        EmbeddedRedis old = redis.masterOf("key");
        assertThat(RedisCommand.answer(old, "SET key value")).startsWith("+OK");

        EmbeddedRedis added = redis.addShard(1);
        redis.moveSlots(new SlotRange(12_400, 12_600), added);
        assertThat(RedisCommand.answer(added, "GET key")).contains("value");

        assertThat(redis.removeShard(added, old)).hasSize(2).allMatch(EmbeddedRedis::isRunning);
        assertThat(RedisCommand.answer(old, "GET key")).contains("value");
        assertThat(RedisCommand.answer(added, "GET key")).startsWith("-CLUSTERDOWN");
    }

    @Test
    void nodeIsReplacedByANewOne() {
        try (RedisCluster small = RedisCluster.start(1, 0)) {
            EmbeddedRedis old = small.masterOf("key");
            assertThat(RedisCommand.answer(old, "SET key value")).startsWith("+OK");
            EmbeddedRedis replica = small.addReplica(old);
            assertThat(small.failover(old)).isSameAs(replica);
            small.remove(old);
            assertThat(small.nodes()).containsExactly(replica);
            assertThat(RedisCommand.answer(replica, "GET key")).contains("value");
        }
    }

    @Test
    void restartedMasterIsEmptyAndServesAgain() {
        try (RedisCluster small = RedisCluster.start(1, 0)) {
            EmbeddedRedis master = small.masterOf("key");
            assertThat(RedisCommand.answer(master, "SET key value")).startsWith("+OK");
            master.restart();
            assertThat(small.masterOf("key")).isSameAs(master);
            assertThat(RedisCommand.answer(master, "DBSIZE")).startsWith(":0");
        }
    }
}
