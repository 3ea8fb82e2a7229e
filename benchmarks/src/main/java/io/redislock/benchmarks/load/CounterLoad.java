package io.redislock.benchmarks.load;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.benchmarks.clients.LockClient;
import java.util.concurrent.atomic.LongAdder;
import reactor.core.publisher.Mono;

/** Callers that increment a counter with a GET and a SET, which loses updates unless their lock excludes them. */
public final class CounterLoad implements AutoCloseable {

    /** @param increments all that were written, including those of the calls that still waited at the end */
    public record Turn(GrantLoad load, long increments) {}

    private final RedisClient client;
    private final StatefulRedisConnection<String, String> connection;

    /** Opens a connection for the work, which no library shares. */
    public CounterLoad(String redis) {
        this.client = RedisClient.create(redis);
        this.connection = client.connect();
    }

    @SuppressWarnings("deprecation") // reactive(): its successor came only with Lettuce 7.8
    Mono<String> increment(String key) {
        var redis = connection.reactive();
        String counter = counterOf(key);
        return Mono.defer(() -> redis.get(counter)).map(Long::parseLong).defaultIfEmpty(0L)
                .flatMap(value -> redis.set(counter, Long.toString(value + 1)));
    }

    Turn run(LockClient locks, String key, int callers, double seconds) {
        LongAdder increments = new LongAdder();
        Mono<String> increment = increment(key).doOnNext(written -> increments.increment());
        GrantLoad load = GrantLoad.withLock(locks, key, increment, callers, seconds);
        return new Turn(load, increments.sum());
    }

    /** Deletes the counter that this key guards, and returns its value. */
    public long reset(String key) {
        String value = connection.sync().get(counterOf(key));
        connection.sync().del(counterOf(key));
        return value == null ? 0 : Long.parseLong(value);
    }

    private static String counterOf(String key) {
        return key + ":value";
    }

    @Override
    public void close() {
        client.shutdown();
    }
}
