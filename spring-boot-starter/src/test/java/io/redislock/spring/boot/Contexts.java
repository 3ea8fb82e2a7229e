package io.redislock.spring.boot;

import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

import io.redislock.testsupport.RedisServer;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.context.annotation.Configurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.util.ClassUtils;

/** Application contexts with the auto-configuration and what it builds on, on whichever Spring Boot is there. */
public final class Contexts {

    /** By name, because each Boot has half of them. That the right ones are there shows where Redis is used. */
    private static final List<String> NAMES = List.of(
            "org.springframework.boot.data.redis.autoconfigure.DataRedisAutoConfiguration",
            "org.springframework.boot.data.redis.autoconfigure.DataRedisReactiveAutoConfiguration",
            "org.springframework.boot.autoconfigure.data.redis.RedisAutoConfiguration",
            "org.springframework.boot.autoconfigure.data.redis.RedisReactiveAutoConfiguration",
            "org.springframework.boot.autoconfigure.ssl.SslAutoConfiguration");

    private static final String NO_DRAIN = "redislock.drain-timeout=0s";

    private Contexts() {
    }

    /** Without an address of Redis. */
    public static ApplicationContextRunner runner() {
        return new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(configurations()))
                .withInitializer(Contexts::defaultToEmptyPrefix);
    }

    /** Without a drain, because tests leave endless work behind. */
    public static ApplicationContextRunner on(RedisServer redis) {
        return withDefaultDrain(redis).withPropertyValues(NO_DRAIN);
    }

    /** On this server, which a busy machine may keep from answering within the usual time. */
    public static ApplicationContextRunner withDefaultDrain(RedisServer redis) {
        return runner().withPropertyValues(propertiesFor(redis));
    }

    /** Like {@link #on}, for a context that several tests share. The caller closes it. */
    public static ConfigurableApplicationContext start(RedisServer redis, Class<?> beans, String... properties) {
        AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext();
        TestPropertyValues.of(propertiesFor(redis)).and(NO_DRAIN).and(properties).applyTo(context);
        defaultToEmptyPrefix(context);
        context.register(beans);
        context.register(Configurations.getClasses(AutoConfigurations.of(configurations())));
        context.refresh();
        return context;
    }

    /** Any other source of properties overrides it. */
    public static void defaultToEmptyPrefix(ConfigurableApplicationContext context) {
        context.getEnvironment().getPropertySources()
                .addLast(new MapPropertySource("emptyPrefix", Map.of("redislock.key-prefix", "")));
    }

    private static String[] propertiesFor(RedisServer redis) {
        return new String[] {"spring.data.redis.url=" + redis.uri(), "redislock.command-timeout=1m"};
    }

    private static Class<?>[] configurations() {
        ClassLoader loader = Contexts.class.getClassLoader();
        Stream<Class<?>> there = NAMES.stream().filter(name -> ClassUtils.isPresent(name, loader))
                .map(name -> ClassUtils.resolveClassName(name, loader));
        return Stream.concat(there, Stream.of(RedisLockAutoConfiguration.class)).toArray(Class<?>[]::new);
    }
}
