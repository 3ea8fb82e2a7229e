package io.redislock.spring.boot;

import io.redislock.spring.boot.internal.connection.ConnectionProperties;
import org.springframework.boot.autoconfigure.condition.AnyNestedCondition;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.context.annotation.Condition;
import org.springframework.context.annotation.ConditionContext;
import org.springframework.context.annotation.Conditional;
import org.springframework.core.type.AnnotatedTypeMetadata;

/** The conditions on where the starter can keep locks. None of them needs Spring Data Redis on the class path. */
final class StoreConditions {

    private StoreConditions() {
    }

    static final class AnyStorePossible extends AnyNestedCondition {

        AnyStorePossible() {
            super(ConfigurationPhase.PARSE_CONFIGURATION);
        }

        @ConditionalOnClass(name = SpringDataRedisLookup.REQUIRED_CLASS)
        static class SpringDataRedis {
        }

        @Conditional(ConnectionPropertySet.class)
        static class Url {
        }

        @Conditional(BooleanPropertyCondition.InMemory.class)
        static class InMemory {
        }
    }

    /** Matches if it is clear which Redis the locks should use. */
    static final class RedisKnown extends AnyNestedCondition {

        RedisKnown() {
            super(ConfigurationPhase.REGISTER_BEAN);
        }

        @Conditional(ConnectionPropertySet.class)
        static class Url {
        }

        @ConditionalOnSingleCandidate(type = "org.springframework.data.redis.connection.RedisConnectionFactory")
        static class SingleOrPrimaryFactory {
        }

        @Conditional(QualifiedConnectionFactoryFinder.class)
        static class QualifiedFactory {
        }
    }

    static final class ConnectionPropertySet implements Condition {

        @Override
        public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
            return new ConnectionProperties(context.getEnvironment()).isAnySet();
        }
    }

    static final class NotInMemory implements Condition {

        @Override
        public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
            return !new BooleanPropertyCondition.InMemory().isEnabled(context.getEnvironment());
        }
    }
}
