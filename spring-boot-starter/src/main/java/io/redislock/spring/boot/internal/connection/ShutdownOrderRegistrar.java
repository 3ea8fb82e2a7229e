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
 * <p>This class makes the locks depend on the factories. It also makes the beans of step 1 depend on the locks, so that
 * Spring stops those beans first. Examples are a bean that injects the locks, and a message listener that calls a
 * {@code @Locked} service.
 *
 * <p>This class does not simply make every bean depend on the locks. Spring would then stop every bean before the
 * locks, including the beans that the code under a lock still needs.
 *
 * @param locksBeanName the name of the locks bean
 */
public record ShutdownOrderRegistrar(ConfigurableListableBeanFactory beans, String locksBeanName)
        implements SmartLifecycle {

    /** The class is referred to by name, because Spring Web and Reactor Netty are optional dependencies. */
    private static final String REACTOR_RESOURCE_FACTORY_CLASS =
            "org.springframework.http.client.ReactorResourceFactory";

    /**
     * Makes the {@code ReactiveRedisLocks} bean depend on its own Redis connection factory. Spring then stops that bean
     * before the factory closes its connections.
     *
     * <p>Call this method at startup. The other shutdown dependencies are added by {@link #stop()}, which runs in the
     * first phase of the shutdown. That could be too late here, because Spring may stop the factory even earlier in
     * that phase. This happens if the factory depends on a bean of that phase, since Spring stops dependents first.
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
     * Sets the shutdown order by adding bean dependencies. For example, this method makes the
     * {@code ReactiveRedisLocks} bean depend on every Redis connection factory.
     *
     * <p>Adding these dependencies at startup would be harmful, because Spring destroys a bean's dependents along with
     * the bean. A running application may destroy a factory that it uses for another purpose. Spring would then also
     * destroy the {@code ReactiveRedisLocks} bean and all beans that use it.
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
        // Within a shutdown phase, Spring stops beans in the order of their definitions, but stops a bean's dependents
        // first. The ReactiveRedisLocks bean depends on the connection factories, so it stops as soon as Spring reaches
        // a factory. It can thus stop ahead of beans that are defined before it in its phase, and that still need
        // locks. So examine only those beans.
        return graph.lifecycleBeansByDescendingPhase().stream().filter(bean -> graph.lifecyclePhase(bean) == phase)
                .takeWhile(bean -> !isLocksBean(bean))
                .filter(bean -> isLockCallerUnneededByWork(graph, bean, lockUsers)).toList();
    }

    /**
     * Returns whether the bean uses locks indirectly, and can safely be stopped while code is still running under a
     * lock. Both of these conditions must hold:
     * <ul>
     * <li>The bean depends on one of {@code lockUsers}, directly or through other beans. So it might call code that
     *     takes a lock.
     * <li>No bean with its own access to locks depends on this bean. Such a bean could be running under a lock, and
     *     would then call a bean that has already stopped.
     * </ul>
     *
     * @param lockUsers the {@code ReactiveRedisLocks} bean and the beans with {@code @Locked} methods. The result is
     *     false for each of them.
     */
    private boolean isLockCallerUnneededByWork(BeanDependencyGraph graph, String bean, List<String> lockUsers) {
        Set<String> otherUsers = graph.withTransitiveDependents(lockUsers, other -> !other.equals(bean));
        return !lockUsers.contains(bean)
                && !Collections.disjoint(otherUsers, List.of(beans.getDependenciesForBean(bean)))
                && graph.withTransitiveDependents(List.of(bean), any -> true).stream()
                        // The given bean must not stop while a @Locked method of a dependent bean might still call it.
                        // A dependent that is a prototype, scoped bean or factory bean cannot be checked for such
                        // methods here. So assume that it has some, and return false.
                        .allMatch(dependent -> graph.isPlainSingleton(dependent) && !otherUsers.contains(dependent));
    }

    /**
     * Makes Spring stop the {@code ReactiveRedisLocks} bean before each {@code ReactorResourceFactory} that has the
     * same lifecycle phase. Code that is finishing under a lock may still need the factory's {@code WebClient}
     * connections.
     *
     * <p>This method declares the locks bean a dependent of each factory. Spring then stops the locks bean as soon as
     * it reaches a factory in its shutdown order. As a side effect, the locks bean also moves ahead of the beans that
     * stood between the factory and itself.
     *
     * @return the beans that used to stop before the locks bean, and would now stop after it. The caller must restore
     *     their order, because they may take a lock while they stop.
     */
    private List<String> orderLocksBeforeHttpResources(BeanDependencyGraph graph) {
        List<String> overtaken = new ArrayList<>(findBeansStoppedBeforeLocks(graph));
        // Make the ReactiveRedisLocks bean a dependent only of the factories in its own shutdown phase. Spring stops a
        // factory's dependents just before the factory. A factory of an earlier phase would thus close the locks in
        // that phase, while other beans that may need locks are still stopping.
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
