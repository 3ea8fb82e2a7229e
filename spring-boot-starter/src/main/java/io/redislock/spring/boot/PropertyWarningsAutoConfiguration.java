package io.redislock.spring.boot;

import java.lang.reflect.Parameter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.DataObjectPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySource;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.IterableConfigurationPropertySource;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.env.Environment;

/** Warns at startup of properties that are accepted but probably do not mean what their author intended. */
@AutoConfiguration
@Lazy(false)
class PropertyWarningsAutoConfiguration implements InitializingBean {

    private static final Log LOG = LogFactory.getLog(ReactiveRedisLocks.class);
    private static final ConfigurationPropertyName PREFIX = ConfigurationPropertyName.of("redislock");
    private static final Pattern NONZERO_NUMBER = Pattern.compile("\\+?0*[1-9]\\d*");

    private final Environment environment;

    PropertyWarningsAutoConfiguration(Environment environment) {
        this.environment = environment;
    }

    @Override
    public void afterPropertiesSet() {
        if (!new OnSwitch.Enabled().isOn(environment)) {
            LOG.warn("Locks are disabled by redislock.enabled: @Locked methods run without a lock.");
            return;
        }
        List<ConfigurationPropertyName> known = new ArrayList<>();
        // The constructor, unlike the record's components, is registered for reflection in a native image.
        for (Parameter property : RedisLockProperties.class.getDeclaredConstructors()[0].getParameters()) {
            ConfigurationPropertyName name = PREFIX.append(DataObjectPropertyName.toDashedForm(property.getName()));
            known.add(name);
            if (property.getType() == Duration.class) {
                warnIfUnitless(name.toString());
            }
        }
        StreamSupport.stream(ConfigurationPropertySources.get(environment).spliterator(), false)
                .flatMap(source -> unknown(source, known))
                .distinct()
                .forEach(name -> LOG.warn("The property " + WireText.shown(name.toString())
                        + " is unknown and ignored. Remove it, or use one of these: " + known.stream()
                                .map(other -> other.getLastElement(ConfigurationPropertyName.Form.DASHED))
                                .sorted().collect(Collectors.joining(", ")) + "."));
    }

    private void warnIfUnitless(String name) {
        String value = Binder.get(environment).bind(name, String.class).orElse("");
        if (NONZERO_NUMBER.matcher(value).matches()) {
            LOG.warn("%1$s=%2$s has no unit and is read as %2$s milliseconds. Write %2$sms, or %2$ss for seconds."
                    .formatted(name, value));
        }
    }

    private static Stream<ConfigurationPropertyName> unknown(ConfigurationPropertySource source,
            List<ConfigurationPropertyName> known) {
        if (!(source instanceof IterableConfigurationPropertySource names)) {
            return Stream.empty();
        }
        // REDISLOCK_FAIL_FAST is listed as redislock.fail.fast, yet sets redislock.fail-fast.
        Set<String> aliases = known.stream()
                .filter(name -> source.getConfigurationProperty(name) != null)
                .map(name -> name.toString().replace('-', '.'))
                .collect(Collectors.toSet());
        return names.stream().filter(PREFIX::isAncestorOf)
                .filter(name -> !known.contains(name) && !aliases.contains(name.toString()));
    }
}
