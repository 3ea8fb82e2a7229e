package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.store.KeyWatcher;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Timed;

/** The connections to the servers that keep the keys: one to a primary, or one to each master of a Cluster. */
public interface Connections extends StoreCall.Router {

    /** A name that contains the key, changed if need be so that it always has the same server. */
    default String inSlotOf(String key, String name) {
        return name;
    }

    /** Whether commands for this key have just been sent on to a server that is importing it. */
    default boolean isMigrating(String key) {
        return false;
    }

    /**
     * Opens a further connection for the caller to close, normally to this server, and measures its handshake. A
     * cancelled one is closed.
     */
    Mono<Timed<StatefulRedisConnection<String, String>>> openBeside(PrimaryConnection server);

    /** Lets the servers report changes of keys. To be called once, before the first command. */
    void watch(KeyWatcher watcher);

    /** Closes the connections, completes when that is done. */
    Mono<Void> close();
}
