package io.redislock.benchmarks.failover;

import java.net.InetSocketAddress;
import java.net.SocketAddress;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.DnsResolvers;
import io.lettuce.core.resource.SocketAddressResolver;
import io.redislock.testsupport.RedisServer;

/** A host name that resolves to one server, and later to another, for the clients that are made here. */
final class MovingName extends SocketAddressResolver implements AutoCloseable {

    private final ClientResources resources = ClientResources.builder().socketAddressResolver(this).build();
    private volatile RedisServer server;

    MovingName(RedisServer server) {
        super(DnsResolvers.UNRESOLVED);
        this.server = server;
    }

    void leadsTo(RedisServer other) {
        server = other;
    }

    RedisClient client() {
        return RedisClient.create(resources, "redis://redis.example");
    }

    @Override
    public SocketAddress resolve(RedisURI uri) {
        return new InetSocketAddress(server.host(), server.port());
    }

    @Override
    public void close() {
        resources.shutdown().syncUninterruptibly();
    }
}
