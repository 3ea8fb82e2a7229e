package io.redislock.spring.boot.internal.connection;

import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import io.redislock.spring.boot.internal.locked.LockedMethods;
import io.redislock.spring.boot.internal.locked.MethodReflection;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.core.PriorityOrdered;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.util.ClassUtils;

/**
 * Makes Spring stop beans in this order at shutdown:
 * <ol>
 * <li>The beans that may take a lock while they stop.
 * <li>The locks, which drain.
 * <li>The factories whose connections the work may still need: all Redis connection factories, and each
 *     {@code ReactorResourceFactory} (used by {@code WebClient}) in the same lifecycle phase as the locks.
 * </ol>
 *
 * <p>Lifecycle phases cannot express this order, because no phase is free between the factories and the application's
 * beans. But before Spring stops a bean, it stops that bean's dependents, whatever their phase. So this class makes the
 * beans of step 1 depend on the locks, and the locks, by way of {@link LocksLifecycle}, on the factories.
 *
 * <p>Every bean that injects the locks belongs to step 1. A bean that uses them only indirectly, such as a message
 * listener that calls a {@code @Locked} service, is harder to place: finishing work might call it, and would find it
 * stopped. It is normally selected only if no work needs it, and if it has the same phase as the locks.
 *
 * <p>Spring stops this bean's phase, the default one, first, so it can still change the order of the later phases.
 */
public record ShutdownOrderRegistrar(ConfigurableListableBeanFactory beans, String locksBeanName)
        implements SmartLifecycle, ApplicationListener<ContextClosedEvent>, PriorityOrdered {

    private static final boolean SPRING_DATA_REDIS_PRESENT = ClassUtils.isPresent(
            "org.springframework.data.redis.connection.RedisConnectionFactory",
            ShutdownOrderRegistrar.class.getClassLoader());
    /** Spring Web and Reactor Netty are optional dependencies. */
    private static final String REACTOR_RESOURCE_FACTORY_CLASS =
            "org.springframework.http.client.ReactorResourceFactory";

    /**
     * Makes the locks depend on their own connection factory. Call this at startup, because {@link #stop()} could be
     * too late: Spring may first stop another bean of the first phase, and with it a factory that depends on it.
     */
    public static void registerDependencyOnFactory(ConfigurableListableBeanFactory beans, Object locksFactory) {
        for (String factory : findRedisFactoryNames(beans)) {
            if (beans.containsSingleton(factory) && locksFactory.equals(beans.getBean(factory))) {
                beans.registerDependentBean(factory, LocksLifecycle.BEAN_NAME);
            }
        }
    }

    private static String[] findRedisFactoryNames(ConfigurableListableBeanFactory beans) {
        return SPRING_DATA_REDIS_PRESENT ? beans.getBeanNamesForType(RedisConnectionFactory.class, false, false)
                : new String[0];
    }

    @Override
    public void start() {
        // There is nothing to start.
    }

    /**
     * Adds the other dependencies. At startup they would be harmful, because Spring destroys a bean's dependents along
     * with it. An application that destroyed an unrelated factory would also destroy the locks and all their users.
     */
    @Override
    public void stop() {
        startDrainClock();
        for (String factory : findRedisFactoryNames(beans)) {
            beans.registerDependentBean(factory, LocksLifecycle.BEAN_NAME);
        }
        BeanDependencyGraph graph = new BeanDependencyGraph(beans);
        // The HTTP resources are ordered first. Once the locks depend on them, they cannot pass for callers of locks,
        // even if their configuration class injects a bean that uses the locks.
        List<String> users = new ArrayList<>(orderLocksBeforeHttpResources(graph));
        users.addAll(findLockCallersToStopFirst(graph));
        // Spring may stop either the locks bean or LocksLifecycle first, so the users must depend on both.
        users.forEach(user -> beans.registerDependentBean(locksBeanName, user));
        for (String user : beans.getDependentBeans(locksBeanName)) {
            beans.registerDependentBean(LocksLifecycle.BEAN_NAME, user);
        }
    }

    /** The event comes before any bean stops, and other listeners may wait. A pause has none. */
    @Override
    public void onApplicationEvent(ContextClosedEvent event) {
        if (event.getApplicationContext() instanceof ConfigurableApplicationContext closing
                && closing.getBeanFactory() == beans) {
            startDrainClock();
        }
    }

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    private void startDrainClock() {
        if (beans.getSingleton(LocksLifecycle.BEAN_NAME) instanceof LocksLifecycle locks) {
            locks.onContextStopping();
        }
    }

    private List<String> findLockCallersToStopFirst(BeanDependencyGraph graph) {
        List<String> lockUsers = new ArrayList<>(graph.findSingletonNames(ShutdownOrderRegistrar::hasLockedMethods));
        lockUsers.add(locksBeanName);
        int phase = graph.lifecyclePhase(LocksLifecycle.BEAN_NAME);
        // Within a phase, Spring normally stops beans in the order of their definitions. The dependency on a factory
        // turns "factory, listener, locks" into "locks, factory, listener", and the listener can no longer take locks.
        // The aim is only to restore its place, so only the beans that precede the locks in their phase are examined.
        return graph.lifecycleBeansByDescendingPhase().stream().filter(bean -> graph.lifecyclePhase(bean) == phase)
                .takeWhile(bean -> !isLocksBean(bean))
                .filter(bean -> isLockCallerUnneededByWork(graph, bean, lockUsers)).toList();
    }

    /**
     * Returns whether a bean depends, directly or indirectly, on one of the {@code lockUsers} without being one, and
     * can be stopped while work is still finishing. No dependent may have its own way to take a lock, because it could
     * then call the stopped bean under that lock. A dependent that takes locks only through this bean holds none when
     * it calls it.
     *
     * @param lockUsers the locks bean and the beans with {@code @Locked} methods
     */
    private boolean isLockCallerUnneededByWork(BeanDependencyGraph graph, String bean, List<String> lockUsers) {
        Set<String> otherUsers = graph.withTransitiveDependents(lockUsers, other -> !other.equals(bean));
        return !lockUsers.contains(bean)
                && !Collections.disjoint(otherUsers, List.of(beans.getDependenciesForBean(bean)))
                && graph.withTransitiveDependents(List.of(bean), any -> true).stream()
                        // A prototype, scoped bean or factory bean cannot be inspected here, so it is assumed to have
                        // @Locked methods.
                        .allMatch(dependent -> graph.isPlainSingleton(dependent) && !otherUsers.contains(dependent));
    }

    /**
     * Makes the locks depend on each {@code ReactorResourceFactory} of their phase, which may move the locks ahead of
     * other beans too.
     *
     * @return the overtaken beans, which the caller must move ahead of the locks again. The beans that the locks depend
     *     on are left out.
     */
    private List<String> orderLocksBeforeHttpResources(BeanDependencyGraph graph) {
        List<String> overtaken = new ArrayList<>(findBeansStoppedBeforeLocks(graph));
        // A factory that stops in an earlier phase would take the locks with it, while other beans may still need them.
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
        return MethodReflection.extendsAny(bean.getClass(), List.of(REACTOR_RESOURCE_FACTORY_CLASS));
    }

    /** Spring must call {@link #stop()} even if the startup fails before it reaches this bean's phase. */
    @Override
    public boolean isRunning() {
        return true;
    }
}
