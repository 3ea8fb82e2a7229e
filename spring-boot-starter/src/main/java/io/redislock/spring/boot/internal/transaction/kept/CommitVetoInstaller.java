package io.redislock.spring.boot.internal.transaction.kept;

import io.redislock.spring.boot.internal.HiddenFields;
import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.SpringProxy;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.util.ReflectionUtils;

/**
 * Adds the {@link LostLockCommitVeto} to each blocking transaction manager. It comes first among the post-processors,
 * because others may wrap a manager or depend on one.
 *
 * <p>It uses the manager's field where it can, because a test's mock or spy would record a call of an accessor. Asking
 * Mockito whether a bean is a mock would start its agent in every application that has it on the class path.
 */
public final class CommitVetoInstaller implements BeanPostProcessor, PriorityOrdered {

    private static final @Nullable Field LISTENERS = HiddenFields.TRANSACTION_LISTENERS;

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    /**
     * Adds the veto early, so that a test's spy copies it with the other listeners. The pass after initialization
     * covers managers that a {@code FactoryBean} creates.
     */
    @Override
    public Object postProcessBeforeInitialization(Object bean, String beanName) {
        return bean instanceof AbstractPlatformTransactionManager ? postProcessAfterInitialization(bean, beanName)
                : bean;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String beanName) {
        for (Object layer : ProxyIntrospection.unwrapLayers(bean)) {
            if (layer instanceof AbstractPlatformTransactionManager manager && !(layer instanceof SpringProxy)) {
                addVeto(manager);
            }
        }
        return bean;
    }

    @SuppressWarnings("unchecked")
    private static void addVeto(AbstractPlatformTransactionManager manager) {
        Collection<TransactionExecutionListener> present = LISTENERS == null
                ? manager.getTransactionExecutionListeners()
                : (Collection<TransactionExecutionListener>) ReflectionUtils.getField(LISTENERS, manager);
        // A mock has no listeners, because no constructor has run.
        if (present == null || present.contains(LostLockCommitVeto.INSTANCE)) {
            return;
        }
        // The application's collection may be immutable, or shared with a reactive manager.
        List<TransactionExecutionListener> listeners = new ArrayList<>(present);
        listeners.add(LostLockCommitVeto.INSTANCE);
        if (LISTENERS == null) {
            manager.setTransactionExecutionListeners(listeners);
        } else {
            ReflectionUtils.setField(LISTENERS, manager, listeners);
        }
    }
}
