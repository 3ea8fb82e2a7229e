package io.redislock.spring.boot.internal.properties;

import io.redislock.spring.boot.internal.LocksNotStartedException;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.ConfigurationPropertyState;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;

/**
 * Refuses an application whose settings for Jedis have no effect. Spring Boot prefers Lettuce as soon as that is on the
 * class path, so adding the starter switches the application's own client, wherever the locks are.
 */
public final class DisplacedJedisCheck {

    private static final String CLIENT_TYPE = "spring.data.redis.client-type";
    private static final ConfigurationPropertyName JEDIS = ConfigurationPropertyName.of("spring.data.redis.jedis");
    private static final List<String> FACTORIES =
            List.of("redisConnectionFactory", "redisConnectionFactoryVirtualThreads");
    private static final List<String> BOOT_PACKAGES = List.of(
            "org.springframework.boot.data.redis.autoconfigure", // since Boot 4
            "org.springframework.boot.autoconfigure.data.redis");

    private DisplacedJedisCheck() {
    }

    /** @throws LocksNotStartedException if Spring Boot has chosen Lettuce although Jedis is present and configured */
    public static void check(ConfigurableListableBeanFactory beans, Environment environment) {
        if (environment.containsProperty(CLIENT_TYPE)
                || !ClassUtils.isPresent("redis.clients.jedis.Jedis", beans.getBeanClassLoader())) {
            return;
        }
        List<String> makers = FACTORIES.stream().filter(beans::containsBeanDefinition)
                .map(name -> beans.getBeanDefinition(name).getFactoryBeanName()).toList();
        BOOT_PACKAGES.stream().filter(boot -> makers.contains(boot + ".LettuceConnectionConfiguration")).findFirst()
                .flatMap(boot -> findProperties(environment).or(() -> findCustomizer(beans, boot)))
                .ifPresent(setting -> {
                    throw new LocksNotStartedException("Spring Boot has chosen Lettuce, which reactive-redis-lock "
                            + "depends on, as this application's Redis client, and so ignores " + setting + ".",
                            "To keep Jedis, set " + CLIENT_TYPE + "=jedis; the locks then use a Lettuce client of "
                                    + "their own. If you want Lettuce, set " + CLIENT_TYPE + "=lettuce.", null);
                });
    }

    private static Optional<String> findProperties(Environment environment) {
        return StreamSupport.stream(ConfigurationPropertySources.get(environment).spliterator(), false)
                .anyMatch(source -> source.containsDescendantOf(JEDIS) == ConfigurationPropertyState.PRESENT)
                ? Optional.of("the properties under " + JEDIS) : Optional.empty();
    }

    private static Optional<String> findCustomizer(ConfigurableListableBeanFactory beans, String bootPackage) {
        return Stream.of(bootPackage + ".JedisClientConfigurationBuilderCustomizer")
                .filter(name -> ClassUtils.isPresent(name, beans.getBeanClassLoader())) // A native image may lack it.
                .map(name -> ClassUtils.resolveClassName(name, beans.getBeanClassLoader()))
                .flatMap(type -> Stream.of(
                        BeanFactoryUtils.beanNamesForTypeIncludingAncestors(beans, type, true, false)))
                .findFirst().map(name -> "the Jedis customizer '" + name + "'");
    }
}
