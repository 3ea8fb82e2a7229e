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
 * <p>This class puts every bean that injects the locks into step 1. It is more careful with a bean that uses the locks
 * only indirectly, such as a message listener that calls a {@code @Locked} service. Code that is finishing under a lock
 * might call such a bean, and would find it stopped. So this class normally selects the bean only if no such code needs
 * it, and only if the bean has the same phase as the locks.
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
        // The HTTP resources are ordered first. Once the locks depend on them, they cannot pass for callers of locks,
        // even if their configuration class injects a bean that uses the locks.
        List<String> users = new ArrayList<>(orderLocksBeforeHttpResources(graph));
        users.addAll(findLockCallersToStopFirst(graph));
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
        // ReactiveRedisLocks depends on a Redis connection factory, and that dependency can make it stop too early.
        // Within a phase, Spring normally stops beans in the order of their definitions. Suppose that this order is:
        // the factory, a message listener, ReactiveRedisLocks. Because of the dependency, Spring stops
        // ReactiveRedisLocks first of the three, and the listener can no longer take locks. The aim here is only to
        // restore the original order for beans like that listener. So examine just the beans of the same phase that are
        // defined before ReactiveRedisLocks.
        return graph.lifecycleBeansByDescendingPhase().stream().filter(bean -> graph.lifecyclePhase(bean) == phase)
                .takeWhile(bean -> !isLocksBean(bean))
                .filter(bean -> isLockCallerUnneededByWork(graph, bean, lockUsers)).toList();
    }

    /**
     * Returns whether the given bean may take locks through other beans, and can safely be stopped while code under a
     * lock is still finishing. An example is a message listener that calls a {@code @Locked} service, and that no other
     * bean calls. The result is true only if both of these conditions hold:
     * <ul>
     * <li>The given bean depends, directly or indirectly, on the {@code ReactiveRedisLocks} bean or on a bean with
     *     {@code @Locked} methods.
     * <li>No bean that depends on the given bean has its own way to take a lock. Such a dependent could take a lock
     *     first, and then call the stopped bean while it holds that lock. A dependent that takes locks only by calling
     *     the given bean is harmless, because it holds no lock when it makes that call.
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
                        // Spring may stop this bean before ReactiveRedisLocks only if no running @Locked method can
                        // still call the bean. So check every bean that depends on it. A dependent that is a prototype,
                        // scoped bean or factory bean cannot be inspected here. To be safe, assume that such a
                        // dependent has @Locked methods, and return false.
                        .allMatch(dependent -> graph.isPlainSingleton(dependent) && !otherUsers.contains(dependent));
    }

    /**
     * Makes Spring stop the {@code ReactiveRedisLocks} bean before each {@code ReactorResourceFactory} that has the
     * same lifecycle phase. Code that is finishing under a lock may still need the factory's {@code WebClient}
     * connections.
     *
     * <p>To get this order, Spring may have to stop {@code ReactiveRedisLocks} earlier, and thus ahead of other beans
     * too. For example, the order "factory, message listener, locks" becomes "locks, factory, message listener". The
     * listener could then no longer take a lock while it stops.
     *
     * @return the beans that, like the listener, used to stop before {@code ReactiveRedisLocks} and would now stop
     *     after it. The caller must move these beans ahead of {@code ReactiveRedisLocks} again. The list leaves out
     *     the beans that the locks depend on, such as the factory.
     */
    private List<String> orderLocksBeforeHttpResources(BeanDependencyGraph graph) {
        List<String> overtaken = new ArrayList<>(findBeansStoppedBeforeLocks(graph));
        // Make ReactiveRedisLocks depend on a ReactorResourceFactory only if both beans have the same lifecycle phase.
        // Spring stops a bean's dependents before the bean itself. If the factory stopped in an earlier phase, Spring
        // would thus stop ReactiveRedisLocks in that earlier phase too, while other beans may still need locks.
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
