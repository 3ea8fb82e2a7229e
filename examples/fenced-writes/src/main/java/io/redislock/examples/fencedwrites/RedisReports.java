package io.redislock.examples.fencedwrites;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.redislock.reactor.FencedWrites;
import reactor.core.publisher.Mono;

/** Reports in Redis, where the library's own script compares the tokens. */
@SuppressWarnings("deprecation") // reactive(): its successor came only with Lettuce 7.8
final class RedisReports implements Reports {

    private final FencedWrites writes;
    private final RedisReactiveCommands<String, String> redis;

    // snippet: fenced-redis
    RedisReports(RedisClient client) {
        writes = FencedWrites.create(client); // blocks until connected
        redis = client.connect().reactive();
    }

    @Override
    public Mono<Boolean> write(String id, String content, long token) {
        return writes.set("report:" + id, content, token);
    }

    @Override
    public Mono<String> read(String id) {
        return redis.get("report:" + id); // a plain read
    }
    // end
}
