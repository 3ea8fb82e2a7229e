package io.redislock.spring.boot;

import io.lettuce.core.resource.ClientResources;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.connection.CommandObservations;
import io.redislock.spring.boot.internal.properties.PropertyNames;
import io.redislock.spring.boot.internal.properties.PropertyValues;
import io.redislock.spring.boot.internal.properties.SwitchForAnAmount;
import java.lang.reflect.Parameter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.context.properties.ConfigurationPropertiesBindHandlerAdvisor;
import org.springframework.boot.context.properties.bind.DataObjectPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.annotation.Role;
import org.springframework.core.env.Environment;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/** Explains at startup the properties that probably do not mean what their author intended. */
@AutoConfiguration
@Lazy(false)
class PropertyWarningsAutoConfiguration implements InitializingBean {

    private static final Log LOG = LogFactory.getLog(ReactiveRedisLocks.class);

    private final Environment environment;
    private final ObjectProvider<RedisLockProperties> properties;

    PropertyWarningsAutoConfiguration(Environment environment, ObjectProvider<RedisLockProperties> properties) {
        this.environment = environment;
        this.properties = properties;
    }

    /** Binding may begin before the post-processors exist. */
    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static ConfigurationPropertiesBindHandlerAdvisor redisLockSwitchForAnAmount() {
        return SwitchForAnAmount::new;
    }

    @Override
    public void afterPropertiesSet() {
        if (!new OnSwitch.Enabled().isOn(environment)) {
            LOG.warn("Locks are disabled by redislock.enabled: @Locked methods run without a lock.");
            return;
        }
        List<ConfigurationPropertyName> known = new ArrayList<>();
        List<ConfigurationPropertyName> lists = new ArrayList<>();
        // The constructor, unlike the record's components, is registered for reflection in a native image.
        for (Parameter property : RedisLockProperties.class.getDeclaredConstructors()[0].getParameters()) {
            ConfigurationPropertyName name =
                    PropertyNames.PREFIX.append(DataObjectPropertyName.toDashedForm(property.getName()));
            known.add(name);
            if (property.getType() == Duration.class) {
                PropertyValues.warnIfUnitless(environment, name.toString());
            } else if (property.getType() == List.class) {
                lists.add(name);
            }
        }
        properties.ifAvailable(bound -> {
            PropertyValues.warnOfStrayText(Objects.requireNonNullElse(bound.keyPrefix(), ""));
            PropertyValues.warnIfMisread("redislock.instance-name", bound.instanceName());
            PropertyValues.warnIfMisread("redislock.name", bound.name());
            PropertyValues.warnIfMeantAsInterval(bound.autoRenew(),
                    Objects.requireNonNullElse(bound.expiry(), LockOptions.defaults().expiry()));
            Objects.requireNonNullElse(bound.singleFlightCaches(), List.<String>of())
                    .forEach(PropertyValues::warnIfNoCacheName);
        });
        new PropertyNames(environment, known, lists).warnOfUnread();
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass({LettuceConnectionFactory.class, ClientResources.class})
    @Lazy(false)
    static class CommandTracing {

        CommandTracing(ObjectProvider<CommandObservations> observations, ConfigurableListableBeanFactory beans,
                ObjectProvider<LettuceConnectionFactory> factory, ObjectProvider<ClientResources> resources) {
            // Beside another Redis client there is no such factory, and the locks use the bean.
            observations.ifAvailable(commands -> commands.warnIfIneffective(() -> QualifiedFactory.in(beans)
                    .or(() -> Optional.ofNullable(factory.getIfUnique()))
                    .map(LettuceConnectionFactory::getClientResources).orElseGet(resources::getIfUnique)));
        }
    }
}
