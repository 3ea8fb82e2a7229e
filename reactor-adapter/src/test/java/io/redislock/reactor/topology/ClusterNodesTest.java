package io.redislock.reactor.topology;

import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** Nodes of a Cluster that do not answer, or are others than they were when the locks were made. */
@Tag("thorough")
class ClusterNodesTest {

    private static final LockOptions OPTIONS = LocksFixture.PATIENT;

    private final RedisCluster cluster = RedisCluster.start(3, 0);
    private final RedisClusterClient client = RedisClusterClient.create(
            RedisURI.builder(RedisURI.create(cluster.uris().get(0))).withTimeout(Duration.ofMinutes(10)).build());

    @AfterEach
    void stop() {
        client.shutdown();
        cluster.close();
    }

    /** Asking all nodes once more would take as long as the client's timeout. */
    @Test
    void locksAreMadeWhileANodeIsSilentThatTheClientKnows() {
        client.getPartitions();
        EmbeddedRedis silent = cluster.masterOf("silent");
        String key = keyBeside(silent);
        silent.pause();

        ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);

        assertThat(locks.withLock(key, OPTIONS, lock -> Mono.just("done")).block(Await.PATIENCE)).isEqualTo("done");
        silent.resume();
        locks.close().block(Await.PATIENCE);
    }

    /** As in a rolling update that gives each node a new address. */
    @Test
    void masterIsFoundThoughAllNodesWereReplacedSinceTheLocksWereMade() {
        String key = "replaced";
        ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
        for (EmbeddedRedis old : cluster.nodes()) {
            cluster.addReplica(old);
            cluster.failover(old);
            for (String each : List.of(key, keyBeside(cluster.masterOf(key)))) {
                awaitLock(locks, each);
            }
            cluster.remove(old);
        }
        EmbeddedRedis master = cluster.masterOf(key);
        cluster.addReplica(master);

        master.kill();
        cluster.masterOtherThan(master, key);

        awaitLock(locks, key);
        locks.close().block(Await.PATIENCE);
    }

    private static void awaitLock(ReactiveRedisLocks locks, String key) {
        Await.until("a lock can be had", () -> locks.withLock(key, OPTIONS.commandTimeout(Duration.ofSeconds(2)),
                lock -> Mono.just(true)).onErrorReturn(LockUnavailableException.class, false).block(Await.PATIENCE));
    }

    private String keyBeside(EmbeddedRedis master) {
        for (int i = 0; ; i++) {
            if (cluster.masterOf("key:" + i) != master) {
                return "key:" + i;
            }
        }
    }
}
