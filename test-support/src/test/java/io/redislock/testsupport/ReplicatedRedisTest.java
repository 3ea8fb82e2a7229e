package io.redislock.testsupport;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class ReplicatedRedisTest {

    private static String call(RedisServer server, String... command) throws IOException {
        try (RespSocket redis = new RespSocket(server.host(), server.port())) {
            return redis.call(command);
        }
    }

    private static void awaitFollowing(RedisNode replica, RedisNode primary) {
        Await.until("it follows", () -> replica.follows(primary));
    }

    @Test
    void failoverThereAndBackLosesNoWriteAndLeavesOnePrimary() throws IOException {
        try (ReplicatedRedis redis = ReplicatedRedis.start(2)) {
            RedisNode first = redis.primary();
            assertThat(first).isSameAs(redis.nodes().get(0));
            for (int i = 0; i < 4; i++) {
                RedisNode old = redis.primary();
                call(old, "SET", "key", "value " + i);
                RedisNode primary = redis.failover();
                assertThat(primary).isNotSameAs(old).isSameAs(redis.primary());
                assertThat(call(primary, "GET", "key")).isEqualTo("value " + i);
                assertThat(call(old, "SET", "key", "late")).startsWith("-READONLY");
                redis.nodes().stream().filter(node -> node != primary).forEach(node -> awaitFollowing(node, primary));
            }
        }
    }

    @Test
    void demotedPrimaryKeepsItsClientsAndItsNewRole() throws IOException {
        try (ReplicatedRedis redis = ReplicatedRedis.start(1)) {
            RedisNode old = redis.nodes().get(0);
            RedisNode replica = redis.nodes().get(1);
            try (RespSocket client = new RespSocket(old.host(), old.port())) {
                assertThat(client.call("SET", "key", "value")).isEqualTo("OK");
                replica.promote();
                old.replicaOf(replica);
                assertThat(client.call("SET", "key", "late")).startsWith("-READONLY");
            }
            assertThat(redis.primaryOtherThan(old)).isSameAs(replica);
            old.restart();
            awaitFollowing(old, replica);
        }
    }

    @Test
    void restartedPrimaryIsEmptyAndItsReplicaToo() throws IOException {
        try (ReplicatedRedis redis = ReplicatedRedis.start(1)) {
            RedisNode primary = redis.primary();
            call(primary, "SET", "key", "value");
            primary.kill();
            assertThat(primary.isRunning()).isFalse();
            assertThat(primary.acceptsWrites()).isFalse();
            primary.restart();
            assertThat(redis.primary()).isSameAs(primary);
            assertThat(call(primary, "DBSIZE")).isEqualTo("0");
            awaitFollowing(redis.nodes().get(1), primary);
            assertThat(call(redis.nodes().get(1), "DBSIZE")).isEqualTo("0");
        }
    }

    @Test
    void restartedPrimaryKeepsItsDataWhenConfiguredTo() throws IOException {
        try (ReplicatedRedis redis = ReplicatedRedis.start(1, "appendonly yes")) {
            RedisNode primary = redis.primary();
            call(primary, "SET", "key", "value");
            primary.kill();
            primary.restart();
            assertThat(redis.primary()).isSameAs(primary);
            assertThat(call(primary, "GET", "key")).isEqualTo("value");
        }
    }

    @Test
    void pausedPrimaryAcceptsWritesAgainWhenResumed() {
        try (ReplicatedRedis redis = ReplicatedRedis.start(0)) {
            RedisNode primary = redis.primary();
            primary.pause();
            assertThat(primary.acceptsWrites()).isFalse();
            primary.resume();
            assertThat(redis.primary()).isSameAs(primary);
        }
    }

    @Test
    void nodeThatIsCutOffIsSilentAndAnswersWhenReconnected() throws IOException {
        try (ReplicatedRedis redis = ReplicatedRedis.start(0)) {
            RedisNode primary = redis.primary();
            try (RespSocket client = new RespSocket(primary.host(), primary.port())) {
                assertThat(client.call("PING")).isEqualTo("PONG");
                primary.cutOff();
                client.send("SET", "key", "value");
                assertThat(client.isSilentFor(Duration.ofMillis(200))).isTrue();
                primary.reconnect();
                assertThat(client.reply()).isEqualTo("OK");
            }
        }
    }

    @Test
    void replicaThatWasCutOffMissesTheLastWritesOfAKilledPrimary() throws IOException {
        try (ReplicatedRedis redis = ReplicatedRedis.start(1)) {
            RedisNode primary = redis.nodes().get(0);
            RedisNode replica = redis.nodes().get(1);
            replica.cutOff();
            try (RespSocket client = new RespSocket(primary.host(), primary.port())) {
                assertThat(client.call("SET", "key", "value")).isEqualTo("OK");
                assertThat(client.call("WAIT", "1", "200")).isEqualTo("0");
            }
            primary.kill();
            replica.reconnect();
            replica.promote();
            assertThat(redis.primary()).isSameAs(replica);
            assertThat(call(replica, "GET", "key")).isEqualTo("nil");
        }
    }

    @Test
    void closeLeavesNoProcess() {
        Set<Long> before = children();
        try (ReplicatedRedis redis = ReplicatedRedis.start(2)) {
            redis.nodes().get(0).kill();
            redis.nodes().get(1).pause();
            redis.nodes().get(2).cutOff();
        }
        Await.until("its processes are gone", () -> before.containsAll(children()));
    }

    private static Set<Long> children() {
        return ProcessHandle.current().descendants().map(ProcessHandle::pid).collect(Collectors.toSet());
    }
}
