package io.redislock.spring.boot.caches;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ReadFrom;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.observation.DefaultMeterObservationHandler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.cache.support.CompositeCacheManager;
import org.springframework.cache.support.SimpleCacheManager;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.cache.transaction.TransactionAwareCacheManagerProxy;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.data.redis.cache.RedisCache;
import org.springframework.data.redis.cache.RedisCacheConfiguration;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.cache.RedisCacheWriter;
import org.springframework.data.redis.connection.RedisConnection;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.RedisStaticMasterReplicaConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.serializer.RedisSerializationContext.SerializationPair;
import org.springframework.data.redis.serializer.StringRedisSerializer;

/** An application with a cache manager of each kind. Their Redis caches all have the same entries. */
final class CachingApplication implements AutoCloseable {

    static final String CACHE = "reports";
    static final ThreadLocal<String> TENANT_IN_PREFIX = ThreadLocal.withInitial(() -> "");
    static final ThreadLocal<String> TENANT_IN_SERIALIZER = ThreadLocal.withInitial(() -> "");

    enum Kind {
        PLAIN, COMPOSITE, DECORATED, TRANSACTION_AWARE, TRANSACTION_AWARE_PROXY, SUBCLASS, TRANSACTION_AWARE_SUBCLASS,
        FOREIGN, ON_REPLICA, IN_PROCESS
    }

    private static final RedisCacheConfiguration CONFIGURATION = RedisCacheConfiguration.defaultCacheConfig()
            .computePrefixWith(name -> TENANT_IN_PREFIX.get() + name + "::")
            .serializeKeysWith(SerializationPair.fromSerializer(new StringRedisSerializer() {
                @Override
                public byte[] serialize(String key) {
                    return super.serialize(TENANT_IN_SERIALIZER.get() + key);
                }
            }));

    private final AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext();
    private final MeterRegistry meters = new SimpleMeterRegistry();

    /** @param user also the password */
    CachingApplication(RedisServer primary, RedisServer replica, String user, String... properties) {
        var address = new RedisStandaloneConfiguration(primary.host(), primary.port());
        address.setUsername(user);
        address.setPassword(user);
        var redis = new LettuceConnectionFactory(address, client().build());
        var both = new RedisStaticMasterReplicaConfiguration(primary.host(), primary.port());
        both.addNode(replica.host(), replica.port());
        var viaReplica = new LettuceConnectionFactory(both, client().readFrom(ReadFrom.REPLICA_PREFERRED).build());
        context.registerBean("redis", LettuceConnectionFactory.class, () -> redis, bean -> bean.setPrimary(true));
        context.registerBean("viaReplica", LettuceConnectionFactory.class, () -> viaReplica);

        registerCacheManager(Kind.PLAIN, () -> RedisCacheManager.builder(redis).cacheDefaults(CONFIGURATION).build());
        registerCacheManager(Kind.COMPOSITE, () -> new CompositeCacheManager(manager(Kind.PLAIN)));
        registerCacheManager(Kind.DECORATED, () -> managerOf((Cache) new ProxyFactory(cache(Kind.PLAIN)).getProxy()));
        registerCacheManager(Kind.TRANSACTION_AWARE,
                () -> RedisCacheManager.builder(redis).cacheDefaults(CONFIGURATION).transactionAware().build());
        registerCacheManager(Kind.TRANSACTION_AWARE_PROXY,
                () -> new TransactionAwareCacheManagerProxy(manager(Kind.PLAIN)));
        registerCacheManager(Kind.SUBCLASS, () -> managerOf(new Subclass(redis)));
        registerCacheManager(Kind.TRANSACTION_AWARE_SUBCLASS,
                () -> managerOf(new TransactionAwareCacheDecorator(new Subclass(redis))));
        registerCacheManager(Kind.FOREIGN, () -> managerOf(disguiseAsForeignCache(new Subclass(redis))));
        registerCacheManager(Kind.ON_REPLICA,
                () -> RedisCacheManager.builder(viaReplica).cacheDefaults(CONFIGURATION).build());
        registerCacheManager(Kind.IN_PROCESS, ConcurrentMapCacheManager::new);

        ObservationRegistry observations = ObservationRegistry.create();
        observations.observationConfig().observationHandler(new DefaultMeterObservationHandler(meters));
        context.registerBean(ObservationRegistry.class, () -> observations);
        context.registerBean(MeterRegistry.class, () -> meters);
        TestPropertyValues.of(properties).and("redislock.command-timeout=1m").applyTo(context);
        Contexts.defaultToEmptyPrefix(context);
        context.register(RedisLockAutoConfiguration.class);
        context.refresh();
    }

    Cache cache(Kind kind) {
        return manager(kind).getCache(CACHE);
    }

    ReactiveRedisLocks locks() {
        return context.getBean(ReactiveRedisLocks.class);
    }

    <T> T onRedis(Function<RedisConnection, T> command) {
        try (RedisConnection connection = context.getBean(LettuceConnectionFactory.class).getConnection()) {
            return command.apply(connection);
        }
    }

    MeterRegistry meters() {
        return meters;
    }

    /** A lookup is answered after the earlier ones on its connection. */
    void awaitLookups(Kind kind) {
        if (kind != Kind.IN_PROCESS) {
            assertThat(cache(kind).retrieve("absent")).succeedsWithin(PATIENCE);
        }
    }

    @Override
    public void close() {
        context.close();
    }

    private void registerCacheManager(Kind kind, Supplier<CacheManager> manager) {
        context.registerBean(kind.name(), CacheManager.class, manager);
    }

    private CacheManager manager(Kind kind) {
        return context.getBean(kind.name(), CacheManager.class);
    }

    private static CacheManager managerOf(Cache cache) {
        SimpleCacheManager manager = new SimpleCacheManager();
        manager.setCaches(List.of(cache));
        return manager;
    }

    /** A shared cache that shows no sign of being a Redis cache. */
    private static Cache disguiseAsForeignCache(Cache cache) {
        ProxyFactory proxy = new ProxyFactory(cache);
        proxy.addAdvice((MethodInterceptor) call ->
                call.getMethod().getName().equals("getNativeCache") ? "another store" : call.proceed());
        return (Cache) proxy.getProxy();
    }

    private static LettuceClientConfiguration.LettuceClientConfigurationBuilder client() {
        return LettuceClientConfiguration.builder().shutdownQuietPeriod(Duration.ZERO);
    }

    static final class Subclass extends RedisCache {

        Subclass(LettuceConnectionFactory redis) {
            super(CACHE, RedisCacheWriter.nonLockingRedisCacheWriter(redis), CONFIGURATION);
        }
    }
}
