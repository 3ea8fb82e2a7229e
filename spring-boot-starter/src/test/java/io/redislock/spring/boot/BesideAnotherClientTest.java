package io.redislock.spring.boot;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.stream.Collectors;

import io.lettuce.core.RedisURI;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.SocketAddressResolver;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Test;
import org.redisson.api.RedissonClient;
import org.redisson.spring.data.connection.RedissonConnectionFactory;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.jedis.JedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration.LettuceClientConfigurationBuilder;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.util.ClassUtils;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

/** An application that uses another client than Lettuce has locks on the same Redis. */
class BesideAnotherClientTest {

    private final RedisServer redis = RedisServer.shared();
    private final ApplicationContextRunner jedis =
            Contexts.runner().withPropertyValues("spring.data.redis.client-type=jedis");
    private final String key = "beside:" + UUID.randomUUID();

    @Test
    void jedis() {
        jedis.withPropertyValues("spring.data.redis.url=" + redis.uri()).run(context -> {
            assertThat(context).hasSingleBean(RedisConnectionFactory.class).hasSingleBean(JedisConnectionFactory.class);
            locksAreOnTheRedisOf(context);
        });
    }

    /** So that a service can move from one to the other lock by lock. */
    @Test
    void redisson() {
        Class<?> itsStarter = either("org.redisson.spring.starter.RedissonAutoConfigurationV4",
                "org.redisson.spring.starter.RedissonAutoConfigurationV2");
        Contexts.on(redis).withConfiguration(AutoConfigurations.of(itsStarter))
                .withPropertyValues("spring.data.redis.lettuce.pool.enabled=true").run(context -> {
            assertThat(context).hasSingleBean(RedisConnectionFactory.class)
                    .hasSingleBean(RedissonConnectionFactory.class);
            assertThat(context.getBean(RedissonClient.class).getLock("old:" + key).tryLock()).isTrue();
            locksAreOnTheRedisOf(context);
        });
    }

    /** As Testcontainers defines them, and Boot's support of Docker Compose. */
    @Test
    void connectionDetailsThatAreNoPropertiesAreUsed() {
        withBean(jedis, either("org.springframework.boot.data.redis.autoconfigure.DataRedisConnectionDetails",
                "org.springframework.boot.autoconfigure.data.redis.RedisConnectionDetails"),
                (proxy, method, arguments) -> method.getName().equals("getStandalone")
                        ? method.getReturnType().getMethod("of", String.class, int.class)
                                .invoke(null, redis.host(), redis.port())
                        : InvocationHandler.invokeDefault(proxy, method, arguments))
                .run(this::locksAreOnTheRedisOf);
    }

    @Test
    void whatTheApplicationDefinesForLettuceIsUsed() {
        SocketAddressResolver resolver = new SocketAddressResolver() {
            @Override
            public SocketAddress resolve(RedisURI uri) {
                assertThat(uri.getHost()).isEqualTo("known-to-the-resources");
                return new InetSocketAddress(redis.host(), redis.port());
            }
        };
        ClientResources resources = ClientResources.builder().socketAddressResolver(resolver).build();

        jedis.withBean(ClientResources.class, () -> resources)
                .withBean(RedisStandaloneConfiguration.class,
                        () -> new RedisStandaloneConfiguration("known-to-the-resources"))
                .run(context -> assertThat(context.getBean(ReactiveRedisLocks.class).acquire(key).block(Await.PATIENCE))
                        .isNotNull());
        resources.shutdown();
    }

    @Test
    void customizersOfTheApplicationAreUsed() {
        Set<String> used = new ConcurrentSkipListSet<>();
        ApplicationContextRunner customized = jedis.withPropertyValues("spring.data.redis.url=" + redis.uri());
        List<String> customizers = List.of("ClientResourcesBuilderCustomizer",
                "LettuceClientConfigurationBuilderCustomizer", "LettuceClientOptionsBuilderCustomizer");
        for (String name : customizers) {
            customized = withBean(customized, either("org.springframework.boot.data.redis.autoconfigure." + name,
                    "org.springframework.boot.autoconfigure.data.redis." + name),
                    (proxy, method, arguments) -> method.getName().equals("customize") && used.add(name));
        }
        customized.run(context -> assertThat(used).containsExactlyElementsOf(customizers));
    }

    /** A pool needs commons-pool2, which an application on Redisson may lack. */
    @Test
    void leftoverPropertyOfLettucesPoolMakesNoPool() {
        List<Object> builders = new ArrayList<>();
        String customizer = "LettuceClientConfigurationBuilderCustomizer";

        withBean(jedis, either("org.springframework.boot.data.redis.autoconfigure." + customizer,
                "org.springframework.boot.autoconfigure.data.redis." + customizer),
                (proxy, method, arguments) -> method.getName().equals("customize") && builders.add(arguments[0]))
                .withPropertyValues("spring.data.redis.url=" + redis.uri(),
                        "spring.data.redis.lettuce.pool.enabled=true").run(this::locksAreOnTheRedisOf);

        assertThat(builders).singleElement().isExactlyInstanceOf(LettuceClientConfigurationBuilder.class);
    }

    @Test
    void theClientOfTheLocksEndsWithTheApplication() {
        Set<Thread> before = threadsOfLettuce();
        jedis.withPropertyValues("spring.data.redis.url=" + redis.uri())
                .run(context -> assertThat(before.containsAll(threadsOfLettuce())).isFalse());
        await().atMost(Await.PATIENCE).until(() -> before.containsAll(threadsOfLettuce()));

        jedis.withPropertyValues("spring.data.redis.port=1").run(context -> assertThat(context).hasFailed());
        await().atMost(Await.PATIENCE).until(() -> before.containsAll(threadsOfLettuce()));
    }

    private void locksAreOnTheRedisOf(ApplicationContext context) {
        String value = context.getBean(ReactiveRedisLocks.class).acquire(key).block(Await.PATIENCE).value();

        assertThat(context.getBean(StringRedisTemplate.class).opsForValue().get(key)).isEqualTo(value);
    }

    private static Set<Thread> threadsOfLettuce() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith("lettuce"))
                .collect(Collectors.toSet());
    }

    /** A bean of an interface that only some versions of Spring Boot have. */
    private static <T> ApplicationContextRunner withBean(ApplicationContextRunner runner, Class<T> type,
            InvocationHandler methods) {
        return runner.withBean(type.getSimpleName(), type, () -> type.cast(
                Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, methods)));
    }

    private static Class<?> either(String name, String other) {
        ClassLoader loader = BesideAnotherClientTest.class.getClassLoader();
        return ClassUtils.resolveClassName(ClassUtils.isPresent(name, loader) ? name : other, loader);
    }
}
