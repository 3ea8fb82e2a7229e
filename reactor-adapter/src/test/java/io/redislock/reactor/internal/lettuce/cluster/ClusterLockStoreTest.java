package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.StatefulRedisClusterConnection;
import io.redislock.reactor.internal.lettuce.LettuceLockStore;
import io.redislock.reactor.internal.lettuce.connection.OwnConnections;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.LockStoreContract;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisCluster;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;

@Tag("slow")
@Tag("versions")
class ClusterLockStoreTest extends LockStoreContract {

    private static RedisCluster cluster;
    private static RedisClusterClient client;
    private static LockStore store;
    private static StatefulRedisClusterConnection<String, String> connection;

    @BeforeAll
    static void connect() {
        cluster = RedisCluster.start(3, 0);
        client = RedisClusterClient.create(cluster.uris().get(0));
        connection = client.connect();
        OwnConnections own = new OwnClusterConnections(client, "");
        store = new LettuceLockStore(own.connecting(opened -> { }).block(Await.PATIENCE));
    }

    @AfterAll
    static void disconnect() {
        store.close().block();
        client.shutdown();
        cluster.close();
    }

    @Override
    protected LockStore store() {
        return store;
    }

    @Override
    protected String raw(String anyKey) {
        return connection.sync().get(anyKey);
    }
}
