package unchanged;

import java.util.Arrays;
import java.util.Objects;
import java.util.stream.Stream;
import org.springframework.aop.framework.Advised;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.AbstractBeanDefinition;
import org.springframework.boot.autoconfigure.condition.ConditionEvaluationReport;

/** Records the outcome of each foreign condition, the beans of each foreign type, and each proxy's advice. */
final class ContextFacts {

    private ContextFacts() {
    }

    static void addAllOf(ConfigurableListableBeanFactory beans) {
        ConditionEvaluationReport.get(beans).getConditionAndOutcomesBySource().forEach((source, outcomes) -> {
            if (isForeign(source)) {
                outcomes.forEach(outcome -> Facts.add("condition " + source,
                        outcome.getCondition().getClass().getSimpleName() + " " + outcome.getOutcome().isMatch()));
            }
        });
        beans.getBeanNamesIterator().forEachRemaining(name -> {
            if (isCandidate(beans, name)) {
                supertypes(beans.getType(name)).map(Class::getName).filter(ContextFacts::isForeign)
                        .forEach(type -> Facts.add("type " + type, name));
            }
            if (beans.getSingleton(name) instanceof Advised proxy) {
                Facts.add("advice of " + name,
                        Stream.of(proxy.getAdvisors()).map(advisor -> advisor.getClass().getName()).toList());
            }
        });
    }

    /** Whether the bean counts for a condition on its type, and for an injection by type. */
    private static boolean isCandidate(ConfigurableListableBeanFactory beans, String name) {
        return !beans.containsBeanDefinition(name)
                || !(beans.getBeanDefinition(name) instanceof AbstractBeanDefinition definition)
                || (definition.isAutowireCandidate() && definition.isDefaultCandidate());
    }

    private static Stream<Class<?>> supertypes(Class<?> type) {
        Stream<Class<?>> direct = Stream.concat(Stream.of(type.getSuperclass()), Arrays.stream(type.getInterfaces()));
        return type == Object.class ? Stream.empty()
                : Stream.concat(Stream.of(type), direct.filter(Objects::nonNull).flatMap(ContextFacts::supertypes));
    }

    private static boolean isForeign(String className) {
        return !className.startsWith("io.redislock.");
    }
}
