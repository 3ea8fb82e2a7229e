package io.redislock.spring.boot.caches;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.data.redis.cache.RedisCacheConfiguration;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.serializer.RedisSerializationContext.SerializationPair;
import org.springframework.data.redis.serializer.StringRedisSerializer;
import reactor.core.publisher.Mono;

/** Single-flight caches in bursts, and while Redis is slow. */
@ExtendWith(OutputCaptureExtension.class)
class CachesUnderStressTest {

    private static final String ON = "redislock.single-flight-caches=reports";
    private static final ThreadLocal<String> TENANT = new ThreadLocal<>();

    private final String id = UUID.randomUUID().toString();

    @Test
    void burstOfEvictionsFailsNoOtherCall() {
        try (FaultProxy network = FaultProxy.to(RedisServer.shared())) {
            evictingAtOnce(RedisServer.shared())
                    .withPropertyValues("spring.data.redis.url=" + network.uri(), "redislock.max-pending=100")
                    .run(context -> {
                        ReactiveRedisLocks locks = locks(context);
                        RedisLock load = locks.acquireOrFail("cache:reports::" + id).block(PATIENCE);
                        network.delayRequests(PATIENCE);

                        IntStream.range(0, 2000).forEach(entry -> reports(context).evict(id + entry));
                        reports(context).evict(id);
                        CompletableFuture<String> work = locks.withLock(id, lock -> Mono.just("done")).toFuture();
                        CompletableFuture<String> healthCheck = locks.query(id + "health").toFuture();
                        network.delayRequests(Duration.ZERO);

                        assertThat(work).succeedsWithin(PATIENCE).isEqualTo("done");
                        assertThat(healthCheck).succeedsWithin(PATIENCE);
                        assertThat(load.lost().block(PATIENCE)).isEqualTo(LockLoss.DELETED);
                    });
        }
    }

    /** Only the locks of the evicting instance pause, because Spring Boot 3 would block in the eviction itself. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("slow")
    void evictionCountsAfterAPauseBeyondTheCommandTimeout(boolean pauseIsKnown) {
        try (EmbeddedRedis redis = EmbeddedRedis.start(); FaultProxy network = FaultProxy.to(redis)) {
            ApplicationContextRunner instance = Contexts.on(redis)
                    .withPropertyValues(ON, "redislock.single-flight-expiry=5m");
            instance.withUserConfiguration(Caching.class).run(loading -> instance
                    .withPropertyValues("spring.data.redis.url=" + network.uri(), "redislock.command-timeout=1s")
                    .withBean(CacheManager.class,
                            () -> new Caching().cacheManager(loading.getBean(RedisConnectionFactory.class)))
                    .run(evicting -> {
                        CompletableFuture<String> oldRow = new CompletableFuture<>();
                        CompletableFuture<String> first = beginLoad(loading, oldRow);
                        Await.until("the locks work", () -> answers(evicting));
                        network.delayRequests(PATIENCE);
                        if (pauseIsKnown) {
                            assertThat(answers(evicting)).isFalse();
                        }

                        reports(evicting).evict(id);

                        assertThat(answers(evicting)).isFalse();
                        network.delayRequests(Duration.ZERO);
                        Await.until("the locks work again", () -> answers(evicting));
                        assertThat(reports(evicting).retrieve(id, () -> CompletableFuture.completedFuture("new")))
                                .succeedsWithin(PATIENCE).isEqualTo("new");
                        oldRow.complete("old");
                        assertThat(first).succeedsWithin(PATIENCE).isEqualTo("old");
                        assertThat(reports(loading).get(id, String.class)).isEqualTo("new");
                    }));
        }
    }

    @Test
    @Tag("slow")
    void evictionWaitsForNoReplica(CapturedOutput output) {
        try (ReplicatedRedis redis = ReplicatedRedis.start(1)) {
            RedisNode primary = redis.primary();
            RedisNode replica = redis.nodes().stream().filter(node -> node != primary).findFirst().orElseThrow();
            evictingAtOnce(primary).withPropertyValues("redislock.replicas=1").run(context -> {
                try (RedisConnection admin = context.getBean(RedisConnectionFactory.class).getConnection()) {
                    admin.serverCommands().resetConfigStats();
                    replica.pause();

                    IntStream.range(0, 10).forEach(entry -> reports(context).evict(entry));

                    locks(context).query(id).repeat(2).then(locks(context).close()).block(PATIENCE);
                    assertThat(admin.serverCommands().info("commandstats")).doesNotContainKey("cmdstat_wait");
                    assertThat(FlushedLog.read(output)).doesNotContain("Locks are unavailable");
                } finally {
                    replica.resume();
                }
            });
        }
    }

    @Test
    void evictionPassesADecoratorOnTheCallersThread() {
        InMemoryLocks shared = new InMemoryLocks();
        ReactiveRedisLocks ofTenant = new ForwardingLocks(shared) {
            @Override
            public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
                    Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
                return delegate().singleFlight(TENANT.get() + key, options, lookup, compute);
            }

            @Override
            public Mono<String> query(String key) {
                return super.query(TENANT.get() + key);
            }

            @Override
            public Mono<Boolean> release(String key, String value) {
                return super.release(TENANT.get() + key, value);
            }
        };
        evictingAtOnce(RedisServer.shared()).withBean(ReactiveRedisLocks.class, () -> ofTenant).run(context -> {
            RedisLock own = shared.acquireOrFail("acme:cache:reports::1").block(PATIENCE);
            RedisLock other = shared.acquireOrFail("cache:reports::1").block(PATIENCE);
            TENANT.set("acme:");
            try {
                reports(context).evict(1);
            } finally {
                TENANT.remove();
            }

            assertThat(own.lost().block(PATIENCE)).isEqualTo(LockLoss.DELETED);
            assertThat(other.release().block(PATIENCE)).isTrue();
        });
    }

    @Test
    void waitingCallersGetTheirCopiesOneAtATime() {
        Contexts.on(RedisServer.shared()).withPropertyValues(ON).withUserConfiguration(Caching.class).run(context -> {
            CompletableFuture<String> row = new CompletableFuture<>();
            beginLoad(context, row);
            List<CompletableFuture<String>> waiting =
                    Stream.generate(() -> reports(context).retrieve(id, () -> row)).limit(60).toList();
            assertThat(reports(context).retrieve(id)).as("a lookup after theirs").succeedsWithin(PATIENCE).isNull();

            row.complete("large");

            waiting.forEach(call -> assertThat(call).succeedsWithin(PATIENCE).isEqualTo("large"));
            assertThat(context.getBean(Caching.class).mostReading).hasValue(1);
        });
    }

    /** With a cache in the process, so that nothing but the locks waits for Redis. */
    private static ApplicationContextRunner evictingAtOnce(RedisServer redis) {
        return Contexts.on(redis).withPropertyValues(ON)
                .withBean(ConcurrentMapCacheManager.class, ConcurrentMapCacheManager::new);
    }

    private CompletableFuture<String> beginLoad(ApplicationContext context, CompletableFuture<String> row) {
        CompletableFuture<Void> begun = new CompletableFuture<>();
        CompletableFuture<String> call = reports(context).retrieve(id, () -> {
            begun.complete(null);
            return row;
        });
        assertThat(begun).succeedsWithin(PATIENCE);
        return call;
    }

    private static boolean answers(ApplicationContext context) {
        return locks(context).query("any").thenReturn(true).onErrorReturn(LockUnavailableException.class, false)
                .block(PATIENCE);
    }

    private static ReactiveRedisLocks locks(ApplicationContext context) {
        return context.getBean(ReactiveRedisLocks.class);
    }

    private static Cache reports(ApplicationContext context) {
        return context.getBean(CacheManager.class).getCache("reports");
    }

    /** Reads each value as slowly as a large one, and notes how many it reads at once. */
    static class Caching {

        private final AtomicInteger reading = new AtomicInteger();
        private final AtomicInteger mostReading = new AtomicInteger();

        @Bean
        CacheManager cacheManager(RedisConnectionFactory redis) {
            StringRedisSerializer slow = new StringRedisSerializer() {
                @Override
                public String deserialize(byte[] bytes) {
                    mostReading.accumulateAndGet(reading.incrementAndGet(), Math::max);
                    LockSupport.parkNanos(Duration.ofMillis(10).toNanos());
                    reading.decrementAndGet();
                    return super.deserialize(bytes);
                }
            };
            return RedisCacheManager.builder(redis).cacheDefaults(RedisCacheConfiguration.defaultCacheConfig()
                    .serializeValuesWith(SerializationPair.fromSerializer(slow))).build();
        }
    }
}
