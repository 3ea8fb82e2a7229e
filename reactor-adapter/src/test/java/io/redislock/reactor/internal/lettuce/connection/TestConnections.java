package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.api.StatefulRedisConnection;
import reactor.core.publisher.Mono;

/** Connections for a test that opens Lettuce's connection itself. */
public final class TestConnections {

    private TestConnections() {
    }

    /** Leads to the primary behind this connection, and opens further ones with {@code another}. */
    public static SingleServerConnections toPrimary(StatefulRedisConnection<String, String> connection,
            Mono<StatefulRedisConnection<String, String>> another) {
        PrimaryConnection server = new PrimaryConnection(another, connection.getOptions());
        server.replace(connection);
        return new SingleServerConnections(server, another.timed(), Mono.never(), "");
    }
}
