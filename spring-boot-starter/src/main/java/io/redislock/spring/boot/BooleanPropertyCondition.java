package io.redislock.spring.boot;

import java.util.Locale;
import org.springframework.boot.autoconfigure.condition.ConditionOutcome;
import org.springframework.boot.autoconfigure.condition.SpringBootCondition;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.InvalidConfigurationPropertyValueException;
import org.springframework.context.annotation.ConditionContext;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotatedTypeMetadata;

/**
 * A condition that matches if a boolean property is true, or is unset and defaults to true. It accepts true/false,
 * on/off, yes/no and 1/0, and fails the startup for any other value. Spring Boot's own conditions compare the value
 * with the text "true", so "yes" or a typo would disable the locks.
 */
abstract class BooleanPropertyCondition extends SpringBootCondition {

    private final String property;
    private final String defaultValue;

    BooleanPropertyCondition(String property, String defaultValue) {
        this.property = property;
        this.defaultValue = defaultValue;
    }

    @Override
    public ConditionOutcome getMatchOutcome(ConditionContext context, AnnotatedTypeMetadata metadata) {
        boolean on = isEnabled(context.getEnvironment());
        return new ConditionOutcome(on, property + " is " + on);
    }

    boolean isEnabled(Environment environment) {
        String text = Binder.get(environment).bind(property, String.class).orElse(defaultValue);
        return switch (text.trim().toLowerCase(Locale.ROOT)) {
            case "true", "on", "yes", "1" -> true;
            case "false", "off", "no", "0" -> false;
            default -> throw new InvalidConfigurationPropertyValueException(property, text,
                    "Write true or false (or on/off, yes/no, 1/0).");
        };
    }

    static final class LocksEnabled extends BooleanPropertyCondition {

        LocksEnabled() {
            super("redislock.enabled", "true");
        }
    }

    static final class InMemory extends BooleanPropertyCondition {

        InMemory() {
            super("redislock.in-memory", "false");
        }
    }

    static final class RevokeEndpointEnabled extends BooleanPropertyCondition {

        RevokeEndpointEnabled() {
            super("redislock.revoke-endpoint", "false");
        }
    }

    static final class ProblemDetailsEnabled extends BooleanPropertyCondition {

        ProblemDetailsEnabled() {
            super("redislock.problem-details", "true");
        }
    }
}
