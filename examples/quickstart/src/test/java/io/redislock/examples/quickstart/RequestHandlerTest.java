package io.redislock.examples.quickstart;

import static org.assertj.core.api.Assertions.assertThat;


import io.lettuce.core.RedisClient;
import io.redislock.examples.quickstart.RequestHandler.Response;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

@Tag("slow")
class RequestHandlerTest {

    @Test
    void answers503AndDoesNotChargeWhenRedisIsGone() {
        try (EmbeddedRedis redis = EmbeddedRedis.start(); RedisClient client = RedisClient.create(redis.uri())) {
            RequestHandler handler = new RequestHandler(ReactiveRedisLocks.create(client),
                    orderId -> Mono.error(new AssertionError("charged without a lock")));
            redis.kill();

            Response answer = handler.charge("7").block(Await.PATIENCE);

            assertThat(answer).isEqualTo(new Response(503, "please try again later"));
        }
    }
}
