package io.redislock.reactor.topology;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** Locks on a Cluster follow their keys, wherever they go. */
class ClusterTest {

    private static final LockOptions WAITING = LocksFixture.PATIENT.waitAtMost(Await.PATIENCE);

    private static RedisCluster cluster;
    private static RedisClusterClient client;
    private static RedisClusterCommands<String, String> redis;

    private final ReactiveRedisLocks locks = locks();
    private final ReactiveRedisLocks others = locks();

    @BeforeAll
    static void start() {
        cluster = RedisCluster.start();
        client = RedisClusterClient.create(cluster.uris().get(0));
        redis = client.connect().sync();
    }

    @AfterAll
    static void stop() {
        client.shutdown();
        cluster.close();
    }

    private static ReactiveRedisLocks locks() {
        return ReactiveRedisLocks.builder(client).defaults(LocksFixture.PATIENT).build();
    }

    @AfterEach
    void close() {
        locks.close().block();
        others.close().block();
    }

    @Test
    void locksAreOnAllMasters() {
        List<String> keys = IntStream.range(0, 300).mapToObj(i -> "spread:" + i).toList();

        List<RedisLock> held = Flux.fromIterable(keys).flatMap(locks::acquire).collectList().block(Await.PATIENCE);

        assertThat(held).hasSize(300).allMatch(RedisLock::isAcquired);
        assertThat(keys).allMatch(key -> redis.exists(key) == 1);
        Flux.fromIterable(held).flatMap(RedisLock::release).blockLast(Await.PATIENCE);
        assertThat(keys).allMatch(key -> redis.exists(key) == 0);
    }

    @Test
    void slotMovesWhileItsLocksAreHeldAndWaitedFor() {
        String key = "{moving}:held";
        RedisLock held = locks.acquire(key, WAITING.autoRenew(Duration.ofHours(1))).block(Await.PATIENCE);
        CompletableFuture<RedisLock> waiting = others.acquire(key, WAITING).toFuture();
        EmbeddedRedis target = masterOtherThan(cluster.masterOf(key));

        cluster.beginMove(key, target);
        assertThat(locks.withLock("{moving}:new", lock -> lock.extend(Duration.ofMinutes(1))).block(Await.PATIENCE))
                .as("a key that is not there yet").isTrue();
        assertThat(held.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).isTrue();
        cluster.moveKeys(key, target);
        assertThat(held.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).as("between the masters").isTrue();
        cluster.endMove(key, target);
        assertThat(held.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).as("at the new master").isTrue();

        assertThat(waiting).isNotDone();
        assertThat(held.release().block(Await.PATIENCE)).isTrue();
        Await.until("the waiting caller has the lock", waiting::isDone);
        assertThat(waiting.join().isAcquired()).isTrue();
    }

    @Test
    @Tag("slow")
    void newLocksCanBeHadWhileANewMasterGetsItsFirstSlot() {
        EmbeddedRedis added = cluster.addMaster();

        cluster.beginMove("{first}", added);
        assertThat(locks.withLock("{first}:new", WAITING, lock -> Mono.just("done")).block(Await.PATIENCE))
                .isEqualTo("done");

        cluster.moveKeys("{first}", added);
        cluster.endMove("{first}", added);
        assertThat(locks.withLock("{first}:new", WAITING, lock -> Mono.just("done")).block(Await.PATIENCE))
                .isEqualTo("done");
    }

    @Test
    void everyCallerHasItsTurnAloneWhileKeysMoveAndMastersHandOver() {
        Set<String> inside = ConcurrentHashMap.newKeySet();
        AtomicInteger overlaps = new AtomicInteger();
        AtomicBoolean over = new AtomicBoolean();
        CompletableFuture<Void> callers = Flux.range(0, 60).flatMap(caller -> {
            String key = "{busy}:" + caller % 20;
            return (caller % 2 == 0 ? locks : others).withLock(key, WAITING, lock -> {
                if (!inside.add(key)) {
                    overlaps.incrementAndGet();
                }
                return Mono.delay(Duration.ofMillis(1)).doOnNext(worked -> inside.remove(key));
            }).repeat(() -> !over.get());
        }, 60).then().toFuture();

        for (int i = 0; i < 2; i++) {
            cluster.moveSlot("{busy}", masterOtherThan(cluster.masterOf("{busy}")));
            cluster.failover(cluster.masterOf("{busy}"));
        }
        over.set(true);

        assertThat(callers).succeedsWithin(Await.PATIENCE);
        assertThat(overlaps).hasValue(0);
    }

    @Test
    void masterHandsOverToItsReplica() {
        survives("planned", old -> cluster.failover(old));
    }

    @Test
    @Tag("slow")
    void killedMasterIsReplaced() {
        survives("killed", old -> {
            old.kill();
            cluster.masterOtherThan(old, "killed:held");
            old.restart();
        });
    }

    @Test
    @Tag("slow")
    void credentialsOfTheClientAreThoseOfTheLocks() {
        try (RedisCluster closed = RedisCluster.start(1, 0)) {
            RedisClient open = RedisClient.create(closed.uris().get(0));
            open.connect().sync().configSet("requirepass", "secret");
            open.shutdown();
            RedisClusterClient known = RedisClusterClient.create(
                    closed.uris().get(0).replace("redis://", "redis://:secret@"));

            ReactiveRedisLocks made = ReactiveRedisLocks.create(known);

            assertThat(made.withLock("key", lock -> Mono.just("done")).block(Await.PATIENCE)).isEqualTo("done");
            made.close().block(Await.PATIENCE);
            known.shutdown();
        }
    }

    private void survives(String name, Consumer<EmbeddedRedis> failover) {
        String key = name + ":held";
        RedisLock held = locks.acquire(key).block(Await.PATIENCE);
        CompletableFuture<RedisLock> waiting = others.acquire(key, WAITING).toFuture();
        EmbeddedRedis old = cluster.masterOf(key);
        EmbeddedRedis replica = cluster.replicaOf(old);
        Await.until("the lock is replicated", () -> held.value().equals(valueAt(replica, key)));

        failover.accept(old);
        Await.until("a lock can be had", () -> locks.withLock("{" + key + "}:new", lock -> Mono.just(true))
                .onErrorReturn(LockUnavailableException.class, false).block(Await.PATIENCE));

        assertThat(held.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).isTrue();
        assertThat(waiting).isNotDone();
        assertThat(held.release().block(Await.PATIENCE)).isTrue();
        Await.until("the waiting caller has the lock", waiting::isDone);
        assertThat(waiting.join().isAcquired()).isTrue();
    }

    private static String valueAt(EmbeddedRedis node, String key) {
        RedisClient single = RedisClient.create(node.uri());
        try {
            RedisCommands<String, String> commands = single.connect().sync();
            commands.readOnly();
            return commands.get(key);
        } finally {
            single.shutdown();
        }
    }

    private static EmbeddedRedis masterOtherThan(EmbeddedRedis one) {
        return IntStream.range(0, 100).mapToObj(i -> cluster.masterOf("any:" + i))
                .filter(node -> node != one).findFirst().orElseThrow();
    }
}
