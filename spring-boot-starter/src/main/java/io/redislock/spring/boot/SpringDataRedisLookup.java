package io.redislock.spring.boot;

import io.redislock.spring.boot.internal.connection.LettuceSource;
import io.redislock.spring.boot.internal.connection.OwnLettuce;
import io.redislock.spring.boot.internal.connection.RedisSource;
import io.redislock.spring.boot.internal.connection.ShutdownOrderRegistrar;
import java.util.Optional;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.ImportRuntimeHints;
import org.springframework.context.annotation.Role;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/**
 * Finds the connection factory for locks that have no URL. This is a bean of its own, because Spring cannot inspect a
 * class whose methods mention a missing type.
 */
@ConditionalOnClass(name = SpringDataRedisLookup.REQUIRED_CLASS)
@ImportRuntimeHints(LettuceSource.Hints.class)
@Role(BeanDefinition.ROLE_INFRASTRUCTURE)
class SpringDataRedisLookup {

    static final String REQUIRED_CLASS = "org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory";

    private final ObjectProvider<RedisConnectionFactory> connectionFactory;

    SpringDataRedisLookup(ObjectProvider<RedisConnectionFactory> connectionFactory) {
        this.connectionFactory = connectionFactory;
    }

    RedisSource findSource(GenericApplicationContext application) {
        Optional<LettuceConnectionFactory> qualified =
                QualifiedConnectionFactoryFinder.findIn(application.getBeanFactory());
        RedisConnectionFactory factory = qualified.isPresent() ? qualified.get() : connectionFactory.getObject();
        ShutdownOrderRegistrar.registerDependencyOnFactory(application.getBeanFactory(), factory);
        return qualified.map(LettuceSource::ofLocksAlone)
                .orElseGet(() -> LettuceSource.ofApplication(factory instanceof LettuceConnectionFactory lettuce
                        ? lettuce : OwnLettuce.connectionFactory(application)));
    }
}
