package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.api.StatefulRedisConnection;

/**
 * A server that accepts writes.
 *
 * @param address {@code host:port}, as a Cluster writes it too
 */
public record Primary(String address, StatefulRedisConnection<String, String> connection) {
}
