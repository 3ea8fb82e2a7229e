package io.redislock.spring.boot.caches;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.cache.Cache;
import org.springframework.cache.support.NoOpCache;
import org.springframework.cache.support.SimpleCacheManager;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.data.redis.cache.RedisCache;
import org.springframework.data.redis.cache.RedisCacheConfiguration;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionSynchronizationUtils;

/** Caches that applications write themselves, and that work in plain Spring, also work with single flights. */
@Tag("slow")
@Tag("versions")
class CustomCachesTest {

    private static final String NAME = "reports";
    private static final ThreadLocal<String> TENANT = ThreadLocal.withInitial(() -> "");

    private final String id = UUID.randomUUID().toString();
    private final CompletableFuture<String> row = new CompletableFuture<>();
    private final AtomicInteger loads = new AtomicInteger();

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void cacheThatRecoversFromFailuresNeitherRepeatsNorReplacesAnEvictedLoad(boolean byLoading) {
        with(plain -> new RedisCache(NAME, plain.getNativeCache(), plain.getCacheConfiguration()) {
            @Override
            public <T> CompletableFuture<T> retrieve(Object key, Supplier<CompletableFuture<T>> loader) {
                return super.retrieve(key, loader).exceptionallyCompose(
                        failure -> byLoading ? loader.get() : CompletableFuture.completedFuture(null));
            }
        }, cache -> {
            CompletableFuture<String> call = beginLoad(cache);

            cache.evict(id);
            row.complete("old");

            assertThat(call).succeedsWithin(PATIENCE).isEqualTo("old");
            assertThat(cache.get(id)).isNull();
            assertThat(loads).hasValue(1);
        });
    }

    @Test
    void subclassOfTheTransactionAwareDecoratorKeepsTenantsApart() {
        with(plain -> new TransactionAwareCacheDecorator(plain) { }, cache -> {
            try {
                TENANT.set("acme");
                assertThat(read(cache, "acme")).succeedsWithin(PATIENCE).isEqualTo("acme");
                TENANT.set("globex");
                assertThat(read(cache, "globex")).succeedsWithin(PATIENCE).isEqualTo("globex");
            } finally {
                TENANT.remove();
            }
        });
    }

    @Test
    void commitOutdatesALoadBehindAnyDecorator() {
        List<UnaryOperator<Cache>> decorators = List.of(plain -> new TransactionAwareCacheDecorator(plain) { },
                plain -> (Cache) new ProxyFactory(new TransactionAwareCacheDecorator(plain)).getProxy());
        decorators.forEach(decorator -> with(decorator::apply, cache -> {
            cache.evictIfPresent(id);
            TransactionSynchronizationManager.initSynchronization();
            try {
                cache.evict(id);
                beginLoad(cache);
                TransactionSynchronizationUtils.triggerAfterCommit();
            } finally {
                TransactionSynchronizationManager.clearSynchronization();
            }

            assertThat(read(cache, "new")).succeedsWithin(PATIENCE).isEqualTo("new");
        }));
    }

    @Test
    void cacheNeedsNoNativeCache() {
        with(plain -> new NoOpCache(NAME) {
            @Override
            public Object getNativeCache() {
                throw new Error("Not implemented");
            }
        }, cache -> assertThat(read(cache, "built")).succeedsWithin(PATIENCE).isEqualTo("built"));
    }

    private CompletableFuture<String> read(Cache cache, String value) {
        return cache.retrieve(id, () -> CompletableFuture.completedFuture(value));
    }

    private CompletableFuture<String> beginLoad(Cache cache) {
        int before = loads.get();
        CompletableFuture<String> call = cache.retrieve(id, () -> {
            loads.incrementAndGet();
            return row;
        });
        Await.until("the load begins", () -> loads.get() > before);
        assertThat(cache.retrieve(id)).as("answered once the loader has returned").succeedsWithin(PATIENCE);
        return call;
    }

    private static void with(Function<RedisCache, Cache> custom, Consumer<Cache> test) {
        SimpleCacheManager manager = new SimpleCacheManager();
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.single-flight-caches=" + NAME)
                .withBean(SimpleCacheManager.class, () -> manager).run(context -> {
                    Cache plain = RedisCacheManager.builder(context.getBean(RedisConnectionFactory.class))
                            .cacheDefaults(RedisCacheConfiguration.defaultCacheConfig()
                                    .computePrefixWith(name -> TENANT.get() + ":" + name + "::"))
                            .build().getCache(NAME);
                    manager.setCaches(List.of(custom.apply((RedisCache) plain)));
                    manager.initializeCaches();
                    test.accept(context.getBean(SimpleCacheManager.class).getCache(NAME));
                });
    }
}
