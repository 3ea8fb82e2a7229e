package io.redislock.spring.boot.internal.connection;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.lettuce.ApplicationRedisClientSource;
import java.util.concurrent.CompletableFuture;

/** Supplies the Lettuce client from which the locks derive theirs, with its addresses, credentials and TLS. */
public interface RedisSource extends ApplicationRedisClientSource {

    /** Returns the client, and creates it first if there is none. That opens no connection. */
    AbstractRedisClient start();

    /** Shuts the client down if it belongs to this source. The source can be started again. */
    CompletableFuture<Void> stop();

    /** The lifecycle phase of the locks. */
    int phase();

    /** The address, for messages, without credentials. */
    String describe();

    /** Where the address and the credentials are configured, for messages. */
    String settings();

    /** Whether the application is known to keep its own data on this server. */
    default boolean holdsApplicationData() {
        return false;
    }

    /** Starts this source, and returns a builder of locks that follow it to any later client. */
    default ReactiveRedisLocks.Builder builder() {
        AbstractRedisClient client = start();
        ReactiveRedisLocks.Builder builder = client instanceof RedisClusterClient cluster
                ? ReactiveRedisLocks.builder(cluster) : ReactiveRedisLocks.builder((RedisClient) client);
        ((ClientSourceSetter) builder).useClientSource(this);
        return builder;
    }
}
