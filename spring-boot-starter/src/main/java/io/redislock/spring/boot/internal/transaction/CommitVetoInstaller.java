package io.redislock.spring.boot.internal.transaction;

import io.redislock.spring.boot.internal.advice.MockDetector;
import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import java.util.ArrayList;
import java.util.List;
import org.springframework.aop.SpringProxy;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;

/**
 * Adds the {@link LostLockCommitVeto} to each blocking transaction manager. It comes first among the post-processors,
 * because others may wrap a manager or depend on one.
 */
public final class CommitVetoInstaller implements BeanPostProcessor, PriorityOrdered {

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    /** A test's spy copies the listeners from here. The second pass covers the products of factory beans. */
    @Override
    public Object postProcessBeforeInitialization(Object bean, String beanName) {
        return bean instanceof AbstractPlatformTransactionManager ? postProcessAfterInitialization(bean, beanName)
                : bean;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String beanName) {
        for (Object layer : ProxyIntrospection.unwrapLayers(bean)) {
            if (layer instanceof AbstractPlatformTransactionManager manager && !(layer instanceof SpringProxy)
                    && !MockDetector.isMock(manager)
                    && !manager.getTransactionExecutionListeners().contains(LostLockCommitVeto.INSTANCE)) {
                // The application's collection may be immutable, or shared with a reactive manager.
                List<TransactionExecutionListener> listeners =
                        new ArrayList<>(manager.getTransactionExecutionListeners());
                listeners.add(LostLockCommitVeto.INSTANCE);
                manager.setTransactionExecutionListeners(listeners);
            }
        }
        return bean;
    }
}
