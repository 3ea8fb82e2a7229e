package io.redislock.spring.boot.internal.connection;

import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import io.redislock.spring.boot.internal.locked.LockedMethods;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.data.redis.connection.RedisConnectionFactory;

/**
 * Makes Spring stop beans in this order at shutdown:
 * <ol>
 * <li>The beans that may take a lock while they stop.
 * <li>The locks, that is, the {@code ReactiveRedisLocks} bean. Stopping that bean waits for the application code that
 *     is still running under a lock.
 * <li>The factories whose connections that code may still need. These are all Redis connection factories, and each
 *     {@code ReactorResourceFactory} (used by {@code WebClient}) in the same lifecycle phase as the locks.
 * </ol>
 *
 * <p>Lifecycle phases cannot express this order, because no phase is free between the factories and the application's
 * beans. So this class adds bean dependencies. Before Spring stops a bean, it stops all beans that depend on that bean,
 * whatever their phase.
 *
 * <p>The locks are made to depend on the factories. Application beans that inject the locks, and some that use them
 * indirectly, are made to depend on the locks. The remaining beans are not stopped early, because code under a lock may
 * still need them.
 *
 * @param locksBeanName the name of the locks bean
 */
public record ShutdownOrderRegistrar(ConfigurableListableBeanFactory beans, String locksBeanName)
        implements SmartLifecycle {

    /** The class is referred to by name, because Spring Web and Reactor Netty are optional dependencies. */
    private static final String REACTOR_RESOURCE_FACTORY_CLASS =
            "org.springframework.http.client.ReactorResourceFactory";

    /**
     * Makes the locks depend on their own Redis connection factory, so that Spring stops the locks first.
     *
     * <p>This dependency is added at startup, because the registrar's shutdown callback could come too late. Spring
     * stops a bean's dependents before the bean itself. So a factory that depends on a bean in the first shutdown phase
     * may stop before that callback runs.
     */
    public static void registerDependencyOnFactory(ConfigurableListableBeanFactory beans,
            RedisConnectionFactory locksFactory) {
        for (String factory : beans.getBeanNamesForType(RedisConnectionFactory.class, false, false)) {
            if (beans.containsSingleton(factory) && locksFactory.equals(beans.getBean(factory))) {
                beans.registerDependentBean(factory, LocksLifecycle.BEAN_NAME);
            }
        }
    }

    @Override
    public void start() {
        // There is nothing to start.
    }

    /**
     * Adds the bean dependencies that determine the shutdown order. They are added only now, as shutdown begins,
     * because Spring destroys a bean's dependents along with the bean. If they existed earlier, destroying an unrelated
     * connection factory would also destroy the locks and their users.
     */
    @Override
    public void stop() {
        for (String factory : beans.getBeanNamesForType(RedisConnectionFactory.class, false, false)) {
            beans.registerDependentBean(factory, LocksLifecycle.BEAN_NAME);
        }
        BeanDependencyGraph graph = new BeanDependencyGraph(beans);
        List<String> users = new ArrayList<>(findLockCallersToStopFirst(graph));
        users.addAll(orderLocksBeforeHttpResources(graph));
        // Spring stops the locks through either of two beans: the locks bean itself, or LocksLifecycle. A bean that
        // must stop before the locks is therefore registered as a dependent of both.
        users.forEach(user -> beans.registerDependentBean(locksBeanName, user));
        for (String user : beans.getDependentBeans(locksBeanName)) {
            beans.registerDependentBean(LocksLifecycle.BEAN_NAME, user);
        }
    }

    /**
     * Returns the lifecycle beans that must stop before the {@code ReactiveRedisLocks} bean, because they may take a
     * lock while they stop.
     */
    private List<String> findLockCallersToStopFirst(BeanDependencyGraph graph) {
        List<String> lockUsers = new ArrayList<>(graph.findSingletonNames(ShutdownOrderRegistrar::hasLockedMethods));
        lockUsers.add(locksBeanName);
        int phase = graph.lifecyclePhase(LocksLifecycle.BEAN_NAME);
        // Consider only the beans of the locks' phase that are defined before the locks. Spring normally stops these
        // beans first. But the locks depend on the connection factories, and so stop as soon as Spring reaches a
        // factory, possibly ahead of these beans.
        return graph.lifecycleBeansByDescendingPhase().stream().filter(bean -> graph.lifecyclePhase(bean) == phase)
                .takeWhile(bean -> !isLocksBean(bean))
                .filter(bean -> isLockCallerUnneededByWork(graph, bean, lockUsers)).toList();
    }

    /**
     * Returns whether the bean may take locks through other beans, and is safe to stop while code under a lock is still
     * running. Stopping is safe if no other bean that may take locks depends on this bean.
     *
     * @param lockUsers the {@code ReactiveRedisLocks} bean and the beans with {@code @Locked} methods. The result is
     *     false for each of them.
     */
    private boolean isLockCallerUnneededByWork(BeanDependencyGraph graph, String bean, List<String> lockUsers) {
        Set<String> otherUsers = graph.withTransitiveDependents(lockUsers, other -> !other.equals(bean));
        return !lockUsers.contains(bean)
                && !Collections.disjoint(otherUsers, List.of(beans.getDependenciesForBean(bean)))
                && graph.withTransitiveDependents(List.of(bean), any -> true).stream()
                        // A prototype, scoped bean or factory bean cannot be checked for @Locked methods here. If such
                        // a bean depends on this bean, stopping early counts as unsafe.
                        .allMatch(dependent -> graph.isPlainSingleton(dependent) && !otherUsers.contains(dependent));
    }

    /**
     * Makes the locks bean depend on each {@code ReactorResourceFactory} in its lifecycle phase, so that Spring stops
     * the locks first. Code that is finishing under a lock may still need the factory's {@code WebClient} connections.
     *
     * @return the beans that used to stop before the locks, but that the locks now overtake by stopping ahead of a
     *     factory. The caller makes these beans depend on the locks, so that they stop earlier still.
     */
    private List<String> orderLocksBeforeHttpResources(BeanDependencyGraph graph) {
        List<String> overtaken = new ArrayList<>(findBeansStoppedBeforeLocks(graph));
        // Leave out the factories of an earlier shutdown phase. Depending on such a factory would close the locks in
        // that phase, while the phase's other beans are still stopping.
        graph.findSingletonNames(ShutdownOrderRegistrar::isReactorResourceFactory).stream()
                .filter(factory -> graph.lifecyclePhase(factory) == graph.lifecyclePhase(LocksLifecycle.BEAN_NAME))
                .forEach(factory -> beans.registerDependentBean(factory, LocksLifecycle.BEAN_NAME));
        overtaken.removeAll(findBeansStoppedBeforeLocks(graph));
        overtaken.removeAll(graph.findBeansTriggeringStop(LocksLifecycle.BEAN_NAME));
        return overtaken;
    }

    private List<String> findBeansStoppedBeforeLocks(BeanDependencyGraph graph) {
        return graph.lifecycleBeansDependentsFirst().stream().takeWhile(bean -> !isLocksBean(bean)).toList();
    }

    private boolean isLocksBean(String bean) {
        return bean.equals(locksBeanName) || bean.equals(LocksLifecycle.BEAN_NAME);
    }

    private static boolean hasLockedMethods(Object bean) {
        return ProxyIntrospection.unwrapLayers(bean).stream().map(ProxyIntrospection::findProxyConfiguration)
                .filter(Objects::nonNull)
                .flatMap(proxy -> Stream.of(proxy.getAdvisors())).anyMatch(LockedMethods.class::isInstance);
    }

    private static boolean isReactorResourceFactory(Object bean) {
        for (Class<?> type = bean.getClass(); type != null; type = type.getSuperclass()) {
            if (type.getName().equals(REACTOR_RESOURCE_FACTORY_CLASS)) {
                return true;
            }
        }
        return false;
    }

    /**
     * Always returns true, so that Spring calls {@link #stop()} even if the startup fails before it reaches this bean's
     * phase.
     */
    @Override
    public boolean isRunning() {
        return true;
    }

    /** Returns the phase that Spring stops first, so that this bean can still change the order of the later phases. */
    @Override
    public int getPhase() {
        return Integer.MAX_VALUE;
    }
}
