package io.redislock.spring.boot.internal.connection;

import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.data.redis.connection.RedisConnectionFactory;

/**
 * Makes Spring stop the locks after the beans that use them, and before any Redis connection factory.
 *
 * <p>Work that finishes while the locks drain may use any factory, such as the cache's. Phases cannot express that
 * order: the locks share theirs with the factories, and the next one is the application's. But before Spring stops a
 * lifecycle bean, it stops those that depend on it, whatever their phase. So this class declares these dependencies:
 *
 * <pre>
 *   the beans that inject the locks ---> {@link LocksLifecycle} ---> every connection factory
 * </pre>
 *
 * <p>It does so only as the context begins to stop, which it learns by being in the phase that stops first. All beans
 * exist by then. Declared at startup, the dependencies would also make Spring destroy the locks and their users when an
 * application discards one of its other factories.
 *
 * @param locksBean the name of the locks' bean
 */
public record StopOrder(ConfigurableListableBeanFactory beans, String locksBean) implements SmartLifecycle {

    /**
     * Declares the dependency on the locks' own factory at once. That factory can stop before this bean does, if it
     * depends on a bean with the default phase, such as one that renews its credentials.
     */
    public static void declareOwnFactory(ConfigurableListableBeanFactory beans, RedisConnectionFactory own) {
        for (String factory : beans.getBeanNamesForType(RedisConnectionFactory.class, false, false)) {
            if (beans.containsSingleton(factory) && own.equals(beans.getBean(factory))) {
                beans.registerDependentBean(factory, LocksLifecycle.BEAN_NAME);
            }
        }
    }

    @Override
    public void start() {
        // There is nothing to start.
    }

    @Override
    public void stop() {
        for (String factory : beans.getBeanNamesForType(RedisConnectionFactory.class, false, false)) {
            beans.registerDependentBean(factory, LocksLifecycle.BEAN_NAME);
        }
        for (String user : beans.getDependentBeans(locksBean)) {
            beans.registerDependentBean(LocksLifecycle.BEAN_NAME, user);
        }
    }

    /** Always, so that it is also stopped when the startup fails in an earlier phase. */
    @Override
    public boolean isRunning() {
        return true;
    }

    @Override
    public int getPhase() {
        return Integer.MAX_VALUE;
    }
}
