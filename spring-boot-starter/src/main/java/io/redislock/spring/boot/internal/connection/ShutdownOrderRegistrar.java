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
 * <p>This class makes the locks depend on the factories, by way of the {@link LocksLifecycle} bean. It also makes the
 * beans of step 1 depend on the locks, so that Spring stops those beans first.
 *
 * <p>Step 1 covers the beans that inject the locks. It also covers some beans that use the locks indirectly, such as a
 * message listener that calls a {@code @Locked} service. Normally such a bean must be in the same phase as the locks,
 * and the code under a lock must not need it. Other beans are not moved ahead of the locks, because that code may still
 * need them.
 *
 * @param locksBeanName the name of the locks bean
 */
public record ShutdownOrderRegistrar(ConfigurableListableBeanFactory beans, String locksBeanName)
        implements SmartLifecycle {

    /** The class is referred to by name, because Spring Web and Reactor Netty are optional dependencies. */
    private static final String REACTOR_RESOURCE_FACTORY_CLASS =
            "org.springframework.http.client.ReactorResourceFactory";

    /**
     * Makes the {@code ReactiveRedisLocks} bean depend on its own Redis connection factory, by way of the
     * {@link LocksLifecycle} bean. Spring then stops the locks before the factory closes its connections.
     *
     * <p>Call this method at startup, because adding the dependency in {@link #stop()} could be too late. Spring calls
     * {@code stop()} in the first shutdown phase, but may stop another bean of that phase first. If the factory depends
     * on that other bean, Spring stops the factory along with it. The connections would then be closed before
     * {@code stop()} has run.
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
        // Some beans take locks while they stop, so Spring must stop them before it shuts ReactiveRedisLocks down.
        // Spring can start that shutdown in two ways: by stopping the ReactiveRedisLocks bean, or by stopping the
        // LocksLifecycle bean, which forwards the call. Either may come first, so make the lock-taking beans depend on
        // both.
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
        // Within a shutdown phase, Spring normally stops beans in the order of their definitions. Suppose that the
        // order is: a Redis connection factory, a message listener, the ReactiveRedisLocks bean. ReactiveRedisLocks
        // depends on the factory, so Spring stops it ahead of the factory, and thus ahead of the listener. The listener
        // could then no longer take locks. To find beans like that listener, examine the beans of the same phase that
        // are defined before ReactiveRedisLocks. Beans that are defined later would stop after ReactiveRedisLocks even
        // without the factory.
        return graph.lifecycleBeansByDescendingPhase().stream().filter(bean -> graph.lifecyclePhase(bean) == phase)
                .takeWhile(bean -> !isLocksBean(bean))
                .filter(bean -> isLockCallerUnneededByWork(graph, bean, lockUsers)).toList();
    }

    /**
     * Returns whether the given bean may take locks through other beans, but is not itself needed by code that runs
     * under a lock. At shutdown, Spring can safely stop such a bean while that code is still finishing. Both of these
     * conditions must hold:
     * <ul>
     * <li>The given bean depends, directly or indirectly, on the {@code ReactiveRedisLocks} bean or on a bean with
     *     {@code @Locked} methods.
     * <li>The beans that depend on the given bean can reach locks only through the given bean. Otherwise one of them
     *     could take a lock separately, and call the stopped bean while it holds that lock.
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
                        // At shutdown, a bean may be stopped early only if no running @Locked method can still call it.
                        // So check every bean that depends on it. A prototype, scoped bean or factory bean cannot be
                        // inspected for @Locked methods here. Assume that such a dependent has some, which rules out
                        // the early stop.
                        .allMatch(dependent -> graph.isPlainSingleton(dependent) && !otherUsers.contains(dependent));
    }

    /**
     * Makes Spring stop the {@code ReactiveRedisLocks} bean before each {@code ReactorResourceFactory} that has the
     * same lifecycle phase. Code that is finishing under a lock may still need the factory's {@code WebClient}
     * connections.
     *
     * <p>The new order has a side effect. Suppose that Spring would have stopped a factory first, then a message
     * listener, and then {@code ReactiveRedisLocks}. Now {@code ReactiveRedisLocks} stops before the factory, and
     * therefore also before the listener.
     *
     * @return the beans that, like the listener, would now stop after {@code ReactiveRedisLocks} instead of before it.
     *     They may take a lock while they stop, so the caller must move them ahead of {@code ReactiveRedisLocks} again.
     */
    private List<String> orderLocksBeforeHttpResources(BeanDependencyGraph graph) {
        List<String> overtaken = new ArrayList<>(findBeansStoppedBeforeLocks(graph));
        // Skip the factories of other shutdown phases. Depending on a factory of an earlier phase would make
        // ReactiveRedisLocks stop in that phase too, while other beans may still need locks.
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
