package io.redislock.reactor.observing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.AclSetuserArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

/** What real servers refuse reaches the log once, whichever call met it. */
@Tag("slow")
@Tag("versions")
class OutagesOnRedisTest {

    private static final LockOptions PATIENT = LockOptions.defaults().commandTimeout(Await.PATIENCE).noWait();

    private final EmbeddedRedis redis = EmbeddedRedis.start();
    private final RedisClient client = RedisClient.create(redis.uri());
    private final ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).defaults(PATIENT).build();
    private final LoggedLines logged = new LoggedLines();

    @AfterEach
    void end() {
        locks.close().block(Await.PATIENCE);
        logged.close();
        client.shutdown();
        redis.close();
    }

    @Test
    void acquisitions() {
        RedisLock held = locks.acquireOrFail("held").block(Await.PATIENCE);
        assertThat(locks.acquire("held").block(Await.PATIENCE)).isNull();
        assertThat(locks.lastOutage()).isEmpty();

        isLoggedOnceWhileFull(List.of(redis), locks::acquire, "Locks are available again", () -> {
            assertThat(held.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).isTrue();
            assertThat(locks.query("held").block(Await.PATIENCE)).isNotNull();
            assertThat(locks.lastOutage().orElseThrow().recovered()).isEmpty();
        });

        assertThat(locks.lastOutage().orElseThrow().recovered()).isPresent();
    }

    /** A candidate for leader may never get another answer. */
    @Test
    void aBusyReplyEndsAnOutageWithoutReplies() {
        client.connect().sync().set("taken", "another owner");
        redis.pause();
        isUnavailable(locks.acquire("key", PATIENT.commandTimeout(Duration.ofMillis(100))));
        redis.resume();

        assertThat(locks.acquire("taken").block(Await.PATIENCE)).isNull();
        assertThat(locks.lastOutage().orElseThrow().recovered()).isPresent();
    }

    /** A script finds the key before it tries to write. */
    @Test
    void aBusyReplyDoesNotEndAnOutageOfRejectedCommands() {
        client.connect().sync().set("taken", "another owner");
        limitMemory(List.of(redis), "1");
        isUnavailable(locks.acquire("key"));

        assertThat(locks.acquire("taken", PATIENT.fenced()).block(Await.PATIENCE)).isNull();
        assertThat(locks.lastOutage().orElseThrow().recovered()).isEmpty();
    }

    @Test
    void takes() {
        isLoggedOnceWhileFull(List.of(redis), key -> locks.take(key, "value", Duration.ofMinutes(1)),
                "Locks are available again", () -> { });
    }

    @Test
    void fencedWrites() {
        FencedWrites writes = FencedWrites.create(client);
        isLoggedOnceWhileFull(List.of(redis), key -> writes.set(key, "value", 1), "writes succeed again", () -> { });

        writes.close().block(Await.PATIENCE);
        isUnavailable(writes.set("key", "value", 2));
        assertThat(logged.with("Fenced writes fail")).hasSize(1);
    }

    @Test
    void cluster() {
        try (RedisCluster cluster = RedisCluster.start(3, 0);
                RedisClusterClient shards = RedisClusterClient.create(cluster.uris().get(0))) {
            isLoggedOnceWhileFull(cluster.masters(), ReactiveRedisLocks.builder(shards));
        }
    }

    @Test
    void independentServers() {
        try (EmbeddedRedis second = EmbeddedRedis.start(); EmbeddedRedis third = EmbeddedRedis.start();
                RedisClient toSecond = RedisClient.create(client.getResources(), second.uri());
                RedisClient toThird = RedisClient.create(client.getResources(), third.uri())) {
            isLoggedOnceWhileFull(List.of(second, third),
                    ReactiveRedisLocks.builder(List.of(client, toSecond, toThird)));
        }
    }

    @Test
    void renewalsAndReleasesOfManyLocks() {
        List<RedisLock> held = Stream.of("a", "b", "c").map(key -> locks.acquire(key).block(Await.PATIENCE)).toList();
        RedisCommands<String, String> admin = client.connect().sync();
        admin.aclSetuser("default", AclSetuserArgs.Builder.resetKeys());

        held.forEach(lock -> isUnavailable(lock.extend(Duration.ofMinutes(1))));
        held.forEach(lock -> lock.release().onErrorComplete().subscribe());
        admin.aclSetuser("default", AclSetuserArgs.Builder.allKeys());

        Await.until("the recovery is logged", () -> !logged.with("Locks are available again").isEmpty());
        assertThat(logged.with("NOPERM")).hasSize(1);
    }

    @Test
    void anUnreachableServerIsLoggedOnce() {
        redis.kill();
        Await.until("it is logged", () -> !logged.with("cannot be reached").isEmpty());
        Await.until("it is the last outage", () -> {
            isUnavailable(locks.acquire("key", PATIENT.commandTimeout(Duration.ofMillis(100))));
            return locks.lastOutage().orElseThrow().cause().contains("cannot be reached");
        });

        assertThat(logged.with("cannot be reached")).hasSize(1);
    }

    private void isLoggedOnceWhileFull(List<EmbeddedRedis> servers, ReactiveRedisLocks.Builder builder) {
        ReactiveRedisLocks others = builder.defaults(PATIENT).build();
        try {
            isLoggedOnceWhileFull(servers, others::acquire, "Locks are available again", () -> { });
        } finally {
            others.close().block(Await.PATIENCE);
        }
    }

    private void isLoggedOnceWhileFull(List<EmbeddedRedis> servers, Function<String, Mono<?>> call, String recovery,
            Runnable meanwhile) {
        limitMemory(servers, "1");
        Stream.of("a", "b", "c").map(call).forEach(OutagesOnRedisTest::isUnavailable);
        meanwhile.run();
        assertThat(logged.with(recovery)).isEmpty();
        limitMemory(servers, "0");
        Stream.of("c", "d").map(call).forEach(each -> assertThat(each.block(Await.PATIENCE)).isNotNull());

        Await.until("the recovery is logged", () -> !logged.with(recovery).isEmpty());
        assertThat(logged.with("OOM")).singleElement().asString().contains("WARN");
        assertThat(logged.with(recovery)).hasSize(1);
    }

    private void limitMemory(List<EmbeddedRedis> servers, String bytes) {
        servers.forEach(server -> client.connect(RedisURI.create(server.uri())).sync().configSet("maxmemory", bytes));
    }

    private static void isUnavailable(Mono<?> call) {
        assertThatThrownBy(() -> call.block(Await.PATIENCE)).isInstanceOf(LockUnavailableException.class);
    }
}
