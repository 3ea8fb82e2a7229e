package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.redislock.reactor.internal.lettuce.connection.TestConnections;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.LockStoreContract;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import reactor.core.publisher.Mono;

class LettuceLockStoreTest extends LockStoreContract {

    private static RedisClient client;
    private static LockStore store;
    private static StatefulRedisConnection<String, String> connection;

    @BeforeAll
    static void connect() {
        client = RedisClient.create(RedisServer.shared().uri());
        connection = client.connect();
        store = new LettuceLockStore(TestConnections.toPrimary(client.connect(StringCodec.UTF8), Mono.never()));
    }

    @AfterAll
    static void disconnect() {
        store.close().block();
        client.shutdown();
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
