package io.redislock.spring.boot.shutdown;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.context.annotation.Bean;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.connection.RedisConnectionFactory;

/** The manual's decoration of the starter's bean keeps a single-flight cache working. */
class LocksDecorationTest {

    private static final int CALLERS = 50;

    private final String id = UUID.randomUUID().toString();
    private final AtomicInteger loads = new AtomicInteger();
    private final CompletableFuture<String> load = new CompletableFuture<>();
    private final Supplier<CompletableFuture<String>> loader = () -> {
        loads.incrementAndGet();
        return load;
    };

    @Test
    void callersOfACacheShareOneFailingLoad() {
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.single-flight-caches=reports")
                .withUserConfiguration(LocksDecoration.class, Caching.class).run(context -> {
                    assertThat(context.getBean(ReactiveRedisLocks.class)).isInstanceOf(NamedByPrefix.class);
                    Cache cache = context.getBean(CacheManager.class).getCache("reports");
                    List<CompletableFuture<String>> calls = new ArrayList<>(List.of(cache.retrieve(id, loader)));
                    Await.until("the load begins", () -> loads.get() == 1);
                    while (calls.size() < CALLERS) {
                        calls.add(cache.retrieve(id, loader));
                    }
                    // A lookup is answered after the earlier ones on its connection, so all callers have missed then.
                    assertThat(cache.retrieve(id + ":absent")).succeedsWithin(PATIENCE);

                    load.completeExceptionally(new IllegalStateException("the source is down"));

                    calls.forEach(call -> assertThat(call).failsWithin(PATIENCE).withThrowableThat()
                            .withMessageContaining("the source is down"));
                    assertThat(loads).hasValue(1);
                });
    }

    static class Caching {

        @Bean
        RedisCacheManager cacheManager(RedisConnectionFactory redis) {
            return RedisCacheManager.create(redis);
        }
    }
}
