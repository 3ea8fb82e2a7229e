package io.redislock.examples.quickstart;

import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisCluster;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** Locks on a Redis Cluster, as the documentation shows them. */
@Tag("slow")
class ClusterUseTest {

    @Test
    void locksWorkOnACluster() {
        try (RedisCluster cluster = RedisCluster.start(1, 0)) {
            String anyNode = cluster.uris().get(0);

            // snippet: cluster
            RedisClusterClient client = RedisClusterClient.create(anyNode);
            ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
            // end

            assertThat(locks.withLock("order:123", lock -> Mono.just("charged")).block(Await.PATIENCE))
                    .isEqualTo("charged");
            locks.close().block(Await.PATIENCE);
            client.shutdown();
        }
    }
}
