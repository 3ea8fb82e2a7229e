package io.redislock.reactor.topology;

import io.lettuce.core.ConnectionState;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.StatefulRedisConnectionImpl;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.redislock.reactor.internal.lettuce.LettuceLockStore;
import io.redislock.reactor.internal.lettuce.cluster.OwnClusterConnections;
import io.redislock.reactor.internal.lettuce.connection.OwnConnection;
import io.redislock.reactor.internal.lettuce.connection.OwnConnections;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.io.StringReader;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;

/** A store on a server of any kind, and what that server says about itself. */
final class GivenServer implements KeyWatcher, AutoCloseable {

    private static final String UNKNOWN = "?";

    private final RedisURI uri;
    private final RedisClient client;
    private final RedisClusterClient cluster;
    private final ConnectionState agreed;
    private final Properties info = new Properties();

    final RedisClusterCommands<String, String> commands;
    final LockStore store;
    final Set<String> changedKeys = ConcurrentHashMap.newKeySet();

    /** Connects, and fails where that fails. */
    GivenServer(RedisURI uri) {
        this.uri = uri;
        client = RedisClient.create(uri);
        cluster = RedisClusterClient.create(client.getResources(), uri);
        StatefulRedisConnection<String, String> connection = client.connect();
        agreed = ((StatefulRedisConnectionImpl<?, ?>) connection).getConnectionState();
        try {
            info.load(new StringReader(connection.sync().info("server")));
        } catch (RedisCommandExecutionException refused) {
            // Locks do not need it.
        } catch (IOException e) {
            throw new AssertionError("A string is read without I/O", e);
        }
        OwnConnections own;
        if (mode().equals("cluster")) {
            commands = cluster.connect().sync();
            own = new OwnClusterConnections(cluster, "contract:");
        } else {
            commands = connection.sync();
            own = new OwnConnection(client, List.of(), "contract:unused");
        }
        store = new LettuceLockStore(own.connecting(opened -> { }).block(Await.PATIENCE));
        store.watch(this);
    }

    /** That of the product, and that of the Redis with which it is compatible. */
    String version() {
        return info.stringPropertyNames().stream()
                .filter(name -> name.endsWith("_version") && !name.startsWith("gcc"))
                .map(name -> name.replace("_version", " ") + info.getProperty(name))
                .sorted()
                .reduce((first, second) -> first + ", " + second)
                .orElse(UNKNOWN);
    }

    String mode() {
        if (uri.getSentinelMasterId() != null) {
            return "behind Sentinel";
        }
        String mode = agreed.getMode(); // known with RESP3, also where INFO is refused
        return mode != null ? mode : info.getProperty("redis_mode", UNKNOWN);
    }

    String protocol() {
        return agreed.getNegotiatedProtocolVersion().name();
    }

    @Override
    public void close() {
        store.close().block();
        cluster.shutdown();
        client.shutdown();
    }

    @Override
    public void changed(String keyOnTheWire) {
        changedKeys.add(keyOnTheWire);
    }

    @Override
    public void mayHaveChanged(Predicate<String> keysOnTheWire) {
    }

    @Override
    public void unwatched(Predicate<String> keysOnTheWire) {
    }
}
