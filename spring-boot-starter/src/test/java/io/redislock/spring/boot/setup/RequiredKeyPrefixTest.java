package io.redislock.spring.boot.setup;

import static io.redislock.spring.boot.support.ConfiguredService.Format.ENVIRONMENT;
import static io.redislock.spring.boot.support.ConfiguredService.Format.PROPERTIES;
import static io.redislock.spring.boot.support.ConfiguredService.Format.YML;
import static io.redislock.spring.boot.support.ConfiguredService.refusalOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.RedisLockConnectionFactory;
import io.redislock.spring.boot.support.ConfiguredService;
import io.redislock.spring.boot.support.ConfiguredService.Format;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.nio.file.Path;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;

/** Without a prefix, the lock on {@code event:7} is the very key in which the application keeps that event. */
class RequiredKeyPrefixTest {

    @TempDir
    Path folder;

    @ParameterizedTest
    @ValueSource(strings = {"", "spring.data.redis.client-type=jedis", "redislock.fail-fast=false"})
    void locksBesideTheApplicationsDataDoNotStartWithoutAPrefix(String properties) {
        assertThat(refusalOf(service(PROPERTIES, properties))).contains("redislock.key-prefix is not set",
                "redislock.key-prefix=lock: ", "already deployed", "not safe in a rolling deploy");
    }

    static Stream<Arguments> remedies() {
        return Stream.of(
                arguments(PROPERTIES, "redislock.key-prefix=shop:lock:", "shop:lock:"),
                arguments(YML, "key-prefix: \"shop:lock:\"", "shop:lock:"),
                arguments(PROPERTIES, "redislock.key-prefix=", ""),
                arguments(YML, "key-prefix: \"\"", ""),
                arguments(ENVIRONMENT, "REDISLOCK_KEY_PREFIX=", ""));
    }

    @ParameterizedTest
    @MethodSource("remedies")
    void eachRemedyOfTheMessageGivesItsPrefix(Format format, String remedy, String prefix) {
        assertThat(refusalOf(service(PROPERTIES, "spring.application.name=shop"))).contains(remedy + " ");

        String key = "event:" + UUID.randomUUID();
        try (ConfigurableApplicationContext context =
                service(format, format == YML ? "redislock:\n  " + remedy : remedy).run()) {
            StringRedisTemplate data = context.getBean(StringRedisTemplate.class);

            assertThat(context.getBean(ReactiveRedisLocks.class).withLockCallable(key, lock -> data.keys("*" + key))
                    .block(Await.PATIENCE)).containsExactly(prefix + key);
        }
    }

    @Test
    void applicationNameThatWouldNeedEscapingIsNotSuggested() {
        assertThat(refusalOf(service(PROPERTIES, "spring.application.name=The \"Shop\"")))
                .contains("redislock.key-prefix=lock: ");
    }

    static Stream<Arguments> quotes() {
        return Stream.of(
                arguments(PROPERTIES, "redislock.key-prefix=\"\""),
                arguments(PROPERTIES, "redislock.key-prefix=''"),
                arguments(PROPERTIES, "redislock.key-prefix: \"\" "),
                arguments(YML, "redislock.key-prefix: “”"),
                arguments(ENVIRONMENT, "REDISLOCK_KEY_PREFIX=\"\""),
                arguments(PROPERTIES, "redislock.key-prefix=\"\"\nredislock.connection.url="
                        + RedisServer.shared().uri()));
    }

    @ParameterizedTest
    @MethodSource("quotes")
    void twoQuotesAreNotTakenForAnEmptyPrefix(Format format, String text) {
        assertThat(refusalOf(service(format, text))).contains("two quotes", "redislock.key-prefix= ");
    }

    @Test
    void locksElsewhereNeedNoPrefix() {
        Stream.of(service(ENVIRONMENT, "REDISLOCK_CONNECTION_URL=" + RedisServer.shared().uri()),
                service(ENVIRONMENT, "").sources(QualifiedFactory.class),
                service(ENVIRONMENT, "").sources(OwnLocks.class),
                service(ENVIRONMENT, "REDISLOCK_IN_MEMORY=true")).forEach(service -> {
                    try (ConfigurableApplicationContext context = service.run()) {
                        assertThat(context.getBeansOfType(ReactiveRedisLocks.class)).hasSize(1);
                    }
                });
    }

    @Test
    void disabledLocksNeedNoPrefix() {
        try (ConfigurableApplicationContext context = service(PROPERTIES, "redislock.enabled=false").run()) {
            assertThat(context.getBeansOfType(ReactiveRedisLocks.class)).isEmpty();
        }
    }

    private SpringApplicationBuilder service(Format format, String text) {
        return ConfiguredService.with(format, text, folder);
    }

    static class QualifiedFactory {

        @Bean(defaultCandidate = false)
        @RedisLockConnectionFactory
        LettuceConnectionFactory lockRedis() {
            return new LettuceConnectionFactory(RedisServer.shared().host(), RedisServer.shared().port());
        }
    }

    static class OwnLocks {

        @Bean
        ReactiveRedisLocks locks() {
            return new InMemoryLocks();
        }
    }
}
