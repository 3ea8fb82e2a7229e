package io.redislock.spring.boot.internal.audit;

import java.util.List;
import java.util.stream.Stream;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.util.ClassUtils;

/** Finds the beans of types that may be missing from the class path, and creates none of them. */
final class OptionalBeans {

    private OptionalBeans() {
    }

    static List<String> namesOf(ConfigurableListableBeanFactory beans, String... types) {
        return Stream.of(types).filter(type -> ClassUtils.isPresent(type, beans.getBeanClassLoader()))
                .map(type -> ClassUtils.resolveClassName(type, beans.getBeanClassLoader()))
                .map(type -> BeanFactoryUtils.beanNamesForTypeIncludingAncestors(beans, type, true, false))
                .flatMap(Stream::of).toList();
    }
}
