package io.redislock.spring.boot.internal.connection;

import java.util.List;
import java.util.Map;

import io.lettuce.core.resource.ClientResources;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.boot.autoconfigure.service.connection.ConnectionDetails;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.env.AbstractEnvironment;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.data.redis.connection.RedisConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.util.ClassUtils;

/**
 * Lettuce for the locks of an application that uses another client: the connection factory that Spring Boot would have
 * made for the application. Boot itself makes it, in a context of its own, because it makes none beside another.
 */
public final class OwnLettuce {

    private static final String SINCE_BOOT_4 =
            "org.springframework.boot.data.redis.autoconfigure.DataRedisAutoConfiguration";
    private static final String BEFORE_BOOT_4 =
            "org.springframework.boot.autoconfigure.data.redis.RedisAutoConfiguration";

    private OwnLettuce() {
    }

    /** Is closed with the application, after the locks. */
    public static LettuceConnectionFactory connectionFactory(GenericApplicationContext application) {
        AnnotationConfigApplicationContext own = new AnnotationConfigApplicationContext();
        own.setEnvironment(environment(application.getEnvironment()));
        Class<?> boots = ClassUtils.resolveClassName(
                ClassUtils.isPresent(SINCE_BOOT_4, null) ? SINCE_BOOT_4 : BEFORE_BOOT_4, null);
        // The beans that Boot looks for when it configures Lettuce.
        List.of(ConnectionDetails.class, RedisConfiguration.class, SslBundles.class, ClientResources.class,
                        neighbour(boots, "ClientResourcesBuilderCustomizer"),
                        neighbour(boots, "LettuceClientConfigurationBuilderCustomizer"),
                        neighbour(boots, "LettuceClientOptionsBuilderCustomizer"))
                .forEach(type -> BeanFactoryUtils.beansOfTypeIncludingAncestors(application, type)
                        .forEach(own.getBeanFactory()::registerSingleton));
        own.register(boots);
        own.refresh();
        application.getDefaultListableBeanFactory().registerDisposableBean("redisLockLettuce", own::close);
        return own.getBean(LettuceConnectionFactory.class);
    }

    private static ConfigurableEnvironment environment(ConfigurableEnvironment application) {
        ConfigurableEnvironment environment = new AbstractEnvironment() { };
        // The locks use no pool, and Boot could not make one without commons-pool2.
        environment.getPropertySources().addFirst(new MapPropertySource("redislock", Map.of(
                "spring.data.redis.client-type", "lettuce", "spring.data.redis.lettuce.pool.enabled", "false")));
        environment.merge(application);
        return environment;
    }

    private static Class<?> neighbour(Class<?> known, String name) {
        return ClassUtils.resolveClassName(known.getPackageName() + "." + name, known.getClassLoader());
    }
}
