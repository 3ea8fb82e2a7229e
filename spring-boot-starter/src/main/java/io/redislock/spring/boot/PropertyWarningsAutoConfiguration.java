package io.redislock.spring.boot;

import io.lettuce.core.resource.ClientResources;
import io.redislock.LockOptions;
import io.redislock.spring.boot.internal.audit.LockedBeanAuditor;
import io.redislock.spring.boot.internal.connection.CommandObservationPredicate;
import io.redislock.spring.boot.internal.connection.ConnectionProperties;
import io.redislock.spring.boot.internal.connection.KeyPrefixCheck;
import io.redislock.spring.boot.internal.connection.LocksLifecycle;
import io.redislock.spring.boot.internal.properties.BooleanForNumberErrorRewriter;
import io.redislock.spring.boot.internal.properties.DisplacedJedisCheck;
import io.redislock.spring.boot.internal.properties.PropertyNameWarnings;
import io.redislock.spring.boot.internal.properties.PropertyValueChecks;
import java.lang.reflect.Parameter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.context.properties.ConfigurationPropertiesBindHandlerAdvisor;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.DataObjectPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.annotation.Role;
import org.springframework.core.env.Environment;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/** Reports at startup the lock properties that probably do not mean what their author intended. */
@AutoConfiguration
@Import(LockedAutoConfiguration.class)
@Lazy(false)
class PropertyWarningsAutoConfiguration implements InitializingBean {

    private final Environment environment;
    private final ObjectProvider<RedisLockProperties> properties;
    private final ConfigurableApplicationContext context;

    PropertyWarningsAutoConfiguration(Environment environment, ObjectProvider<RedisLockProperties> properties,
            ConfigurableApplicationContext context) {
        this.environment = environment;
        this.properties = properties;
        this.context = context;
    }

    /**
     * Installs a bind handler that gives a clearer error if a duration or number property is set to a boolean, as in
     * {@code redislock.auto-renew=true}. The method is static so that Spring can call it without creating this
     * configuration bean: properties may be bound before the bean post-processors exist.
     */
    @Bean(defaultCandidate = false)
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static ConfigurationPropertiesBindHandlerAdvisor redisLockSwitchForAnAmount() {
        return BooleanForNumberErrorRewriter::new;
    }

    @Override
    public void afterPropertiesSet() {
        DisplacedJedisCheck.check(context.getBeanFactory(), environment);
        if (!new BooleanPropertyCondition.LocksEnabled().isEnabled(environment)) {
            LOG.warn("Locks are disabled by redislock.enabled: @Locked methods run without a lock.");
            return;
        }
        warnIfUrlUnused();
        List<ConfigurationPropertyName> known = new ArrayList<>(ConnectionProperties.NAMES);
        List<ConfigurationPropertyName> lists = new ArrayList<>();
        // The property names are read from the record's constructor, because a native image registers the constructor
        // for reflection, but not the record's components.
        for (Parameter property : RedisLockProperties.class.getDeclaredConstructors()[0].getParameters()) {
            ConfigurationPropertyName name =
                    PropertyNameWarnings.PREFIX.append(DataObjectPropertyName.toDashedForm(property.getName()));
            known.add(name);
            if (property.getType() == Duration.class) {
                PropertyValueChecks.checkUnit(name.toString(),
                        Binder.get(environment).bind(name.toString(), String.class).orElse(""),
                        context.getBean(LockedBeanAuditor.BEAN_NAME, LockedBeanAuditor.class).refusals());
            } else if (property.getType() == List.class) {
                lists.add(name);
            }
        }
        properties.ifAvailable(bound -> {
            String prefix = Objects.requireNonNullElse(bound.keyPrefix(), "");
            if (!KeyPrefixCheck.TWO_QUOTES.matcher(prefix).matches()) { // Those fail the startup instead.
                PropertyValueChecks.warnIfKeyPrefixSuspicious(prefix);
            }
            PropertyValueChecks.warnIfWronglyDecoded("redislock.instance-name", bound.instanceName());
            PropertyValueChecks.warnIfWronglyDecoded("redislock.name", bound.name());
            PropertyValueChecks.warnIfMaxHoldWithinExpiry(bound.autoRenew(),
                    Objects.requireNonNullElse(bound.expiry(), LockOptions.defaults().expiry()));
            Objects.requireNonNullElse(bound.singleFlightCaches(), List.<String>of())
                    .forEach(PropertyValueChecks::warnIfCacheNameSuspicious);
        });
        new PropertyNameWarnings(environment, known, lists).warnOfIgnoredProperties();
    }

    private void warnIfUrlUnused() {
        ConnectionProperties connection = new ConnectionProperties(environment);
        boolean used = Stream.<ApplicationContext>iterate(context, Objects::nonNull, ApplicationContext::getParent)
                .anyMatch(owner -> owner.containsLocalBean(LocksLifecycle.BEAN_NAME)
                        && connection.hasSameUrlAs(owner.getEnvironment()));
        if (connection.isAnySet() && !used && !context.containsBean(InMemoryLocksConfiguration.BEAN_NAME)) {
            LOG.warn("redislock.connection.url is unused: it does not apply to a ReactiveRedisLocks bean that the "
                    + "application or a parent context defines.");
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass({LettuceConnectionFactory.class, ClientResources.class})
    @Lazy(false)
    static class CommandTracing {

        CommandTracing(ObjectProvider<CommandObservationPredicate> observations,
                ConfigurableListableBeanFactory beans, Environment environment,
                ObjectProvider<LettuceConnectionFactory> factory, ObjectProvider<ClientResources> resources) {
            if (new ConnectionProperties(environment).isAnySet()) {
                return; // The client for the URL traces nothing.
            }
            // If the application uses another Redis client than Lettuce, there is no LettuceConnectionFactory, and the
            // locks use the ClientResources bean.
            observations.ifAvailable(commands ->
                    commands.warnIfTracingIgnoresPredicate(() -> QualifiedConnectionFactoryFinder.findIn(beans)
                    .or(() -> Optional.ofNullable(factory.getIfUnique()))
                    .map(LettuceConnectionFactory::getClientResources).orElseGet(resources::getIfUnique)));
        }
    }
}
