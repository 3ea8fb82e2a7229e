package io.redislock.spring.boot.connection;

import static io.redislock.spring.boot.support.ConfiguredService.Format.ENVIRONMENT;
import static io.redislock.spring.boot.support.ConfiguredService.Format.PROPERTIES;
import static io.redislock.spring.boot.support.ConfiguredService.Format.YML;
import static io.redislock.spring.boot.support.ConfiguredService.refusalOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.support.ConfiguredService;
import io.redislock.spring.boot.support.ConfiguredService.Format;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledForJreRange;
import org.junit.jupiter.api.condition.JRE;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.io.DefaultResourceLoader;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.jedis.JedisClientConfiguration.JedisClientConfigurationBuilder;
import org.springframework.data.redis.connection.jedis.JedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.util.ClassUtils;

/** The starter brings Lettuce, which Spring Boot prefers to Jedis. */
class DisplacedJedisTest {

    private static final String POOL = "spring.data.redis.jedis.pool.max-active=3\n";
    private static final Duration TIMEOUT = Duration.ofSeconds(47);

    @TempDir
    Path folder;

    static Stream<Arguments> settings() {
        return Stream.of(
                arguments(PROPERTIES, POOL, "spring.data.redis.client-type=jedis"),
                arguments(YML, "spring:\n  data:\n    redis:\n      jedis:\n        pool:\n          maxActive: 3\n",
                        "      client-type: jedis"),
                arguments(ENVIRONMENT, "SPRING_DATA_REDIS_JEDIS_POOL_MAX_ACTIVE=3\n",
                        "SPRING_DATA_REDIS_CLIENT_TYPE=jedis"),
                arguments(ENVIRONMENT, "SPRING_DATA_REDIS_JEDIS_POOL_MAXACTIVE=3\n",
                        "SPRING_DATA_REDIS_CLIENTTYPE=jedis"));
    }

    @ParameterizedTest
    @MethodSource("settings")
    void propertiesOfJedisNeedTheClientType(Format format, String settings, String remedy) {
        assertThat(refusalOf(service(format, settings)))
                .contains("spring.data.redis.jedis", "spring.data.redis.client-type=jedis");

        try (ConfigurableApplicationContext context = service(format, settings + remedy).run()) {
            assertThat(context.getBean(JedisConnectionFactory.class).getPoolConfig().getMaxTotal()).isEqualTo(3);
        }
    }

    @Test
    void customizerOfJedisNeedsTheClientType() {
        assertThat(refusalOf(service(PROPERTIES, "").initializers(customizer())))
                .contains("'jedisTimeout'", "spring.data.redis.client-type=jedis");

        try (ConfigurableApplicationContext context =
                service(PROPERTIES, "spring.data.redis.client-type=jedis").initializers(customizer()).run()) {
            assertThat(context.getBean(JedisConnectionFactory.class).getClientConfiguration().getReadTimeout())
                    .isEqualTo(TIMEOUT);
            assertThat(context.getBean(ReactiveRedisLocks.class)
                    .withLockCallable(UUID.randomUUID().toString(), lock -> "ran").block(Await.PATIENCE))
                    .isEqualTo("ran");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"redislock.enabled=false", "redislock.in-memory=true",
        "redislock.connection.url=${spring.data.redis.url}", "spring.main.lazy-initialization=true"})
    void itDoesNotMatterWhereTheLocksAre(String property) {
        assertThat(refusalOf(service(PROPERTIES, POOL + property))).contains("client-type");
    }

    @Test
    @EnabledForJreRange(min = JRE.JAVA_21)
    void virtualThreadsNeedTheClientTypeToo() {
        String settings = POOL + "spring.threads.virtual.enabled=true\n";
        String remedy = "spring.data.redis.client-type=jedis";
        assertThat(refusalOf(service(PROPERTIES, settings))).contains(remedy);

        assertStartsWith(JedisConnectionFactory.class, service(PROPERTIES, settings + remedy));
    }

    @Test
    void applicationMayChooseLettuce() {
        String remedy = "spring.data.redis.client-type=lettuce";
        assertThat(refusalOf(service(PROPERTIES, POOL))).contains(remedy);

        assertStartsWith(LettuceConnectionFactory.class, service(PROPERTIES, POOL + remedy).initializers(customizer()));
    }

    @Test
    void jarOfJedisAloneChangesNothing() {
        assertStartsWith(LettuceConnectionFactory.class, service(PROPERTIES, ""));
    }

    @Test
    void leftoverPropertyWithoutTheJarChangesNothing() {
        assertStartsWith(LettuceConnectionFactory.class, service(PROPERTIES, POOL)
                .resourceLoader(new DefaultResourceLoader(new FilteredClassLoader("redis.clients.jedis"))));
    }

    @Test
    void factoryOfTheApplicationIsItsOwnChoice() {
        assertStartsWith(JedisConnectionFactory.class, service(PROPERTIES, POOL).sources(OwnJedis.class));
        assertStartsWith(LettuceConnectionFactory.class, service(PROPERTIES, POOL).sources(OwnLettuce.class));
    }

    private SpringApplicationBuilder service(Format format, String text) {
        return ConfiguredService.with(format, text, folder).properties("redislock.key-prefix=lock:");
    }

    private static void assertStartsWith(Class<?> factory, SpringApplicationBuilder service) {
        try (ConfigurableApplicationContext context = service.run()) {
            assertThat(context.getBean(RedisConnectionFactory.class)).isInstanceOf(factory);
        }
    }

    /** Its interface is in another package in each Spring Boot. */
    private static ApplicationContextInitializer<GenericApplicationContext> customizer() {
        Class<?> type = Stream.of("data.redis.autoconfigure", "autoconfigure.data.redis")
                .map(place -> "org.springframework.boot." + place + ".JedisClientConfigurationBuilderCustomizer")
                .filter(name -> ClassUtils.isPresent(name, null)).map(name -> ClassUtils.resolveClassName(name, null))
                .findFirst().orElseThrow();
        InvocationHandler methods = (proxy, method, arguments) -> method.getName().equals("customize")
                ? ((JedisClientConfigurationBuilder) arguments[0]).readTimeout(TIMEOUT)
                : method.invoke(type, arguments);
        return context -> context.getBeanFactory().registerSingleton("jedisTimeout",
                Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, methods));
    }

    private static RedisStandaloneConfiguration address() {
        return new RedisStandaloneConfiguration(RedisServer.shared().host(), RedisServer.shared().port());
    }

    static class OwnJedis {

        @Bean
        JedisConnectionFactory redisConnectionFactory() {
            return new JedisConnectionFactory(address());
        }
    }

    static class OwnLettuce {

        @Bean
        LettuceConnectionFactory redisConnectionFactory() {
            return new LettuceConnectionFactory(address());
        }
    }
}
