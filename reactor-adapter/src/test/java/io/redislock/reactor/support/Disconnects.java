package io.redislock.reactor.support;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionStateListener;
import io.redislock.testsupport.Await;
import java.util.concurrent.atomic.AtomicInteger;

/** Knows when a connection has noticed that its server is gone. What is written before that counts as sent. */
public final class Disconnects implements RedisConnectionStateListener {

    private final AtomicInteger times = new AtomicInteger();

    public static Disconnects of(RedisClient client) {
        Disconnects disconnects = new Disconnects();
        client.addListener(disconnects);
        return disconnects;
    }

    @Override
    public void onRedisDisconnected(RedisChannelHandler<?, ?> connection) {
        times.incrementAndGet();
    }

    public void awaitOne() {
        Await.until("a connection has noticed that the server is gone", () -> times.get() > 0);
    }
}
