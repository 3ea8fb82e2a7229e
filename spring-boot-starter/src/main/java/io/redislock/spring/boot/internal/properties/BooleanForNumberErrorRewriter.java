package io.redislock.spring.boot.internal.properties;

import java.time.Duration;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.bind.AbstractBindHandler;
import org.springframework.boot.context.properties.bind.BindContext;
import org.springframework.boot.context.properties.bind.BindHandler;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.source.ConfigurationProperty;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.InvalidConfigurationPropertyValueException;

/**
 * Rewords the binding failure of a duration or number that is set to a boolean, as in
 * {@code redislock.auto-renew=true}. It never causes a failure.
 */
public final class BooleanForNumberErrorRewriter extends AbstractBindHandler {

    private static final Pattern BOOLEAN_VALUE = Pattern.compile("(?i)\\s*(true|false|on|off|yes|no)\\s*");

    public BooleanForNumberErrorRewriter(BindHandler parent) {
        super(parent);
    }

    @Override
    public @Nullable Object onFailure(ConfigurationPropertyName name, Bindable<?> target, BindContext context,
            Exception error) throws Exception {
        ConfigurationProperty property = context.getConfigurationProperty();
        if (property == null || !PropertyNameWarnings.PREFIX.isParentOf(name)
                || !BOOLEAN_VALUE.matcher(property.getValue().toString()).matches()) {
            return super.onFailure(name, target, context, error);
        }
        return super.onFailure(name, target, context, new InvalidConfigurationPropertyValueException(
                name.toString(), property.getValue(), "It is not a switch. " + suggestRemedy(name, target)));
    }

    private static String suggestRemedy(ConfigurationPropertyName name, Bindable<?> target) {
        if (name.equals(PropertyNameWarnings.PREFIX.append("auto-renew"))) {
            return "withLock and @Locked always renew, and this is the maximum hold, after which work is "
                    + "cancelled. Remove it, or write the longest time that work may take, such as 10m.";
        }
        return target.getType().toClass() == Duration.class ? "Write a duration, such as 30s." : "Write a number.";
    }
}
