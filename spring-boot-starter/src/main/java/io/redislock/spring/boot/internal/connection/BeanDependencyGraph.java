package io.redislock.spring.boot.internal.connection;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.FactoryBean;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.Lifecycle;
import org.springframework.context.Phased;

/** A view of the dependencies between the singleton beans that already exist. Reading it never creates a bean. */
public record BeanDependencyGraph(ConfigurableListableBeanFactory beans) {

    List<String> findSingletonNames(Predicate<Object> test) {
        return Stream.of(beans.getSingletonNames()).filter(name -> {
            Object bean = beans.getSingleton(name);
            return bean != null && test.test(bean);
        }).toList();
    }

    /** Within a phase, the beans keep the order of their definitions, as they do when Spring stops them. */
    List<String> lifecycleBeansByDescendingPhase() {
        return Stream.of(beans.getBeanNamesForType(Lifecycle.class, false, false))
                .map(BeanFactoryUtils::transformedBeanName).filter(this::isLifecycleBean)
                .sorted(Comparator.comparingInt(this::lifecyclePhase).reversed()).toList();
    }

    /** Returns the order in which the beans actually stop: by phase, but each after its dependents. */
    List<String> lifecycleBeansDependentsFirst() {
        Set<String> visited = new HashSet<>();
        List<String> stopped = new ArrayList<>();
        lifecycleBeansByDescendingPhase().forEach(bean -> addAfterDependents(bean, visited, stopped));
        return stopped;
    }

    boolean isPlainSingleton(String bean) {
        return beans.containsSingleton(bean) && !(beans.getSingleton(bean) instanceof FactoryBean);
    }

    int lifecyclePhase(String bean) {
        return beans.getSingleton(bean) instanceof Phased phased ? phased.getPhase() : 0;
    }

    /**
     * Returns the given bean and its transitive dependencies. Spring stops the bean as soon as it is about to stop any
     * of them, but follows only the dependencies between lifecycle beans.
     */
    Set<String> findBeansTriggeringStop(String bean) {
        return findReachableBeans(List.of(bean), beans::getDependenciesForBean, this::isLifecycleBean);
    }

    public Set<String> withTransitiveDependencies(Collection<String> roots) {
        return findReachableBeans(roots, beans::getDependenciesForBean, any -> true);
    }

    /** A bean that fails the {@code included} test is left out, and its dependents are not followed. */
    Set<String> withTransitiveDependents(Collection<String> roots, Predicate<String> included) {
        return findReachableBeans(roots, beans::getDependentBeans, included);
    }

    private void addAfterDependents(String bean, Set<String> visited, List<String> stopped) {
        if (isLifecycleBean(bean) && visited.add(bean)) {
            for (String dependent : beans.getDependentBeans(bean)) {
                addAfterDependents(dependent, visited, stopped);
            }
            stopped.add(bean);
        }
    }

    private boolean isLifecycleBean(String bean) {
        return beans.getSingleton(bean) instanceof Lifecycle;
    }

    private static Set<String> findReachableBeans(Collection<String> roots, Function<String, String[]> neighbors,
            Predicate<String> included) {
        Set<String> found = new LinkedHashSet<>();
        Deque<String> pending = new ArrayDeque<>(roots);
        while (!pending.isEmpty()) {
            String name = pending.remove();
            if (included.test(name) && found.add(name)) {
                pending.addAll(List.of(neighbors.apply(name)));
            }
        }
        return found;
    }
}
