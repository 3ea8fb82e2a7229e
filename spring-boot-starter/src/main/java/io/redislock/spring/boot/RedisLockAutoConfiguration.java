package io.redislock.spring.boot;

import io.redislock.reactor.internal.inspection.DefaultInstanceName;
import io.redislock.spring.boot.internal.cache.CacheLoadCoordinator;
import io.redislock.spring.boot.internal.cache.SingleFlightCachePostProcessor;
import io.redislock.spring.boot.internal.connection.CommandObservationPredicate;
import io.redislock.spring.boot.internal.connection.IgnoredReplicasWarning;
import io.redislock.spring.boot.internal.connection.ShutdownOrderRegistrar;
import io.redislock.spring.boot.internal.connection.TaskAwaitTerminationReader;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

import io.lettuce.core.RedisClient;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.LockListener;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.micrometer.MicrometerLockListener;
import io.redislock.reactor.micrometer.ObservedLocks;
import io.redislock.spring.boot.internal.connection.LettuceSource;
import io.redislock.spring.boot.internal.connection.LocksConnection;
import io.redislock.spring.boot.internal.connection.LocksLifecycle;
import io.redislock.spring.boot.internal.connection.OwnLettuce;
import io.redislock.spring.boot.internal.connection.SpringRedisLocks;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.LazyInitializationExcludeFilter;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.AnyNestedCondition;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Conditional;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.ImportRuntimeHints;
import org.springframework.context.annotation.Role;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.env.Environment;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/**
 * Makes a {@link ReactiveRedisLocks} bean, unless there is one already. The locks are on the Redis of the
 * {@link RedisLockConnectionFactory}, or else on the one that the application is connected to.
 *
 * <p>The application's {@link LockListener} beans get the events of the locks, in their order. So does Micrometer where
 * there is a meter registry. Where there is an observation registry, waiting and holding are observed. The locks are
 * closed with the context, before any Redis connection factory stops.
 */
@AutoConfiguration(afterName = {
    "org.springframework.boot.data.redis.autoconfigure.DataRedisAutoConfiguration", // since Boot 4
    "org.springframework.boot.micrometer.metrics.autoconfigure.CompositeMeterRegistryAutoConfiguration",
    "org.springframework.boot.autoconfigure.data.redis.RedisAutoConfiguration", // before Boot 4
    "org.springframework.boot.actuate.autoconfigure.metrics.CompositeMeterRegistryAutoConfiguration"
})
@ConditionalOnClass({LettuceConnectionFactory.class, RedisClient.class})
@Conditional(BooleanPropertyCondition.LocksEnabled.class)
@EnableConfigurationProperties(RedisLockProperties.class)
@Import(LockedAutoConfiguration.class) // for a test that imports this class alone
@ImportRuntimeHints(LettuceSource.Hints.class)
public class RedisLockAutoConfiguration {

    @Bean
    static CommandObservationPredicate redisLockCommandObservations(RedisLockProperties properties) {
        return new CommandObservationPredicate(properties.observeCommands());
    }

    /** Reads the names itself and asks for beans late, because a post-processor is made before all others. */
    @Bean
    static SingleFlightCachePostProcessor redisLockSingleFlightCaches(Environment environment,
            ObjectProvider<ReactiveRedisLocks> locks, ObjectProvider<RedisLockProperties> properties) {
        return new SingleFlightCachePostProcessor(Binder.get(environment)
                .bind("redislock.single-flight-caches", Bindable.setOf(String.class)).orElseGet(Set::of),
                new CacheLoadCoordinator(locks, () -> properties.getObject().cacheOptions()));
    }

    @Bean
    IgnoredReplicasWarning redisLockReplicasCheck(RedisLockProperties properties,
            ObjectProvider<ReactiveRedisLocks> locks) {
        return new IgnoredReplicasWarning(Objects.requireNonNullElse(properties.replicas(), 0),
                properties.connectedReplicas(), locks);
    }

    /** With a lazy bean the first request would connect and block an event loop, and nothing would fail at start-up. */
    @Bean
    static LazyInitializationExcludeFilter redisLockLazyInitializationExcludeFilter() {
        return LazyInitializationExcludeFilter.forBeanTypes(ReactiveRedisLocks.class);
    }

    /** Not a {@code @Configuration}, which a component scan would pick up before there is a connection factory. */
    @ConditionalOnMissingBean(ReactiveRedisLocks.class)
    @Conditional(OnConnectionFactory.class)
    static class Locks {

        private static final String BEAN_NAME = "reactiveRedisLocks";

        @Bean(BEAN_NAME)
        ReactiveRedisLocks reactiveRedisLocks(ObjectProvider<RedisConnectionFactory> connectionFactory,
                RedisLockProperties properties, ObjectProvider<LockListener> lockListeners,
                ObjectProvider<ObservationRegistry> observations, LocksLifecycle lifecycle,
                GenericApplicationContext application) {
            Optional<LettuceConnectionFactory> qualified =
                    QualifiedConnectionFactoryFinder.findIn(application.getBeanFactory());
            RedisConnectionFactory factory = qualified.isPresent() ? qualified.get() : connectionFactory.getObject();
            ShutdownOrderRegistrar.registerDependencyOnFactory(application.getBeanFactory(), factory);
            LettuceSource redis = qualified.map(LettuceSource::ofLocksAlone)
                    .orElseGet(() -> LettuceSource.ofApplication(factory instanceof LettuceConnectionFactory lettuce
                            ? lettuce : OwnLettuce.connectionFactory(application)));
            List<LockListener> listeners = lockListeners.orderedStream().toList();
            Environment environment = application.getEnvironment();
            String defaultName = DefaultInstanceName.forApplication(environment.getProperty("spring.application.name"));
            LocksConnection connection = new LocksConnection(redis, () -> {
                ReactiveRedisLocks.Builder builder = redis.builder().instanceName(defaultName);
                // unless the property is set
                builder.drainTimeout(TaskAwaitTerminationReader.readAwaitTerminationPeriod(environment));
                properties.applyTo(builder);
                listeners.forEach(builder::listener);
                return builder;
            }, locks -> observed(locks, observations.getIfUnique()), properties.failFast(),
                    properties.finishMethodsOnCancel());
            SpringRedisLocks bean = new SpringRedisLocks(connection, redis.phase(),
                    Objects.requireNonNullElse(properties.keyPrefix(), ""), properties.lockOptions(), listeners);
            lifecycle.setLocks(bean);
            return bean;
        }

        private static ReactiveRedisLocks observed(ReactiveRedisLocks locks, @Nullable ObservationRegistry registry) {
            return registry == null ? locks : new ObservedLocks(locks, registry);
        }

        @Bean(LocksLifecycle.BEAN_NAME)
        @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
        static LocksLifecycle redisLockLifecycle() {
            return new LocksLifecycle();
        }

        @Bean
        @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
        static ShutdownOrderRegistrar redisLockStopOrder(ConfigurableListableBeanFactory beans) {
            return new ShutdownOrderRegistrar(beans, BEAN_NAME);
        }
    }

    /** Matches if it is clear which connection factory the locks should use. */
    static class OnConnectionFactory extends AnyNestedCondition {

        OnConnectionFactory() {
            super(ConfigurationPhase.REGISTER_BEAN);
        }

        @ConditionalOnSingleCandidate(RedisConnectionFactory.class)
        static class SingleOrPrimary {
        }

        @Conditional(QualifiedConnectionFactoryFinder.ExistsCondition.class)
        static class Qualified {
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(MeterRegistry.class)
    static class Metrics {

        @Bean
        static TimerDescriptionMeterFilter redisLockObservationDescriptions() {
            return new TimerDescriptionMeterFilter();
        }

        @Bean
        @ConditionalOnMissingBean
        @ConditionalOnSingleCandidate(MeterRegistry.class)
        MicrometerLockListener micrometerLockListener(MeterRegistry registry) {
            return new MicrometerLockListener(registry);
        }
    }
}
