package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.RedisClient;
import io.lettuce.core.codec.StringCodec;
import io.redislock.reactor.internal.lettuce.connection.TestConnections;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.LockStoreContract;
import io.redislock.reactor.internal.store.quorum.QuorumLockStore;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.testsupport.RedisServer;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import reactor.core.publisher.Mono;

/** The contract over three servers. */
@Tag("slow")
@Tag("versions")
class QuorumOfServersTest extends LockStoreContract {

    private static final List<RedisServer> SERVERS = new ArrayList<>();
    private static final List<RedisClient> CLIENTS = new ArrayList<>();
    private static LockStore store;

    @BeforeAll
    static void connect() {
        for (int i = 0; i < 3; i++) {
            SERVERS.add(RedisServer.start());
            CLIENTS.add(RedisClient.create(SERVERS.get(i).uri()));
        }
        store = new QuorumLockStore(CLIENTS.stream().<LockStore>map(client -> new LettuceLockStore(
                TestConnections.toPrimary(client.connect(StringCodec.UTF8), Mono.never()))).toList(),
                TimeSource.SYSTEM);
    }

    @AfterAll
    static void disconnect() {
        store.close().block();
        CLIENTS.forEach(RedisClient::shutdown);
        SERVERS.forEach(RedisServer::close);
    }

    @Override
    protected LockStore store() {
        return store;
    }

    @Override
    protected String raw(String anyKey) {
        return CLIENTS.get(0).connect().sync().get(anyKey);
    }
}
