package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.pubsub.PubSubFallbackWaiterNotifier;
import io.redislock.reactor.internal.store.KeyWatcher;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Timed;

/**
 * The connections for a deployment in which one primary has all keys.
 *
 * @param unusedKey names the channels on which Pub/Sub is tested. The ACL must allow the key, but it is never set.
 */
public record SingleServerConnections(PrimaryConnection server,
        Mono<Timed<StatefulRedisConnection<String, String>>> extraConnection,
        Mono<StatefulRedisConnection<String, String>> pubSubConnection, String unusedKey) implements Connections {

    @Override
    public PrimaryConnection to(String key) {
        return server;
    }

    @Override
    public Mono<Timed<StatefulRedisConnection<String, String>>> openBeside(PrimaryConnection same) {
        return extraConnection;
    }

    @Override
    public void watch(KeyWatcher watcher) {
        server.track(watcher, key -> true,
                new PubSubFallbackWaiterNotifier(pubSubConnection, false, unusedKey, watcher, key -> true));
    }

    @Override
    public Mono<Void> close() {
        return server.close();
    }
}
