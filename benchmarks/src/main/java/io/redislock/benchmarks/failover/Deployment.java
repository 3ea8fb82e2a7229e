package io.redislock.benchmarks.failover;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.Supplier;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.LockListener;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.RedisServer;

/** Servers of their own, the way in which applications reach them, and what is about to happen to them. */
final class Deployment implements AutoCloseable {

    private final Deque<AutoCloseable> open = new ArrayDeque<>();
    private Supplier<RedisClient> client = RedisClient::create;
    private RedisURI[] uris = {};
    private Supplier<RedisServer> event = () -> {
        throw new IllegalStateException("nothing happens here");
    };

    /** Closes it at the end, before what was opened earlier. */
    <T extends AutoCloseable> T open(T resource) {
        open.push(resource);
        return resource;
    }

    /** Applications make their client so. */
    Deployment client(Supplier<RedisClient> made) {
        client = made;
        return this;
    }

    /** Applications give the library these addresses. */
    Deployment uris(RedisURI... given) {
        uris = given;
        return this;
    }

    /** @param happening returns the server that accepts writes, as soon as it does and applications can find it */
    Deployment event(Supplier<RedisServer> happening) {
        event = happening;
        return this;
    }

    /** Connects an application. */
    ReactiveRedisLocks connect(LockListener listener) {
        RedisClient made = client.get();
        open(made::shutdown);
        ReactiveRedisLocks.Builder builder = ReactiveRedisLocks.builder(made).listener(listener);
        ReactiveRedisLocks locks = (uris.length == 0 ? builder : builder.uris(uris)).build();
        open(() -> locks.close().block());
        return locks;
    }

    /** Lets it happen. */
    RedisServer happen() {
        return event.get();
    }

    @Override
    public void close() {
        while (!open.isEmpty()) {
            try {
                open.pop().close();
            } catch (Exception failed) {
                throw new IllegalStateException("could not clean up", failed);
            }
        }
    }
}
