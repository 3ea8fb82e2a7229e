package io.redislock.spring.boot.internal.transaction;

import io.redislock.spring.boot.internal.advice.MockDetector;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.reactive.TransactionalOperator;

/**
 * Replaces each bean that {@code TransactionalOperator.create} has made with a
 * {@link LockHoldingTransactionalOperator}. An application cannot name the class of such a bean, whereas it may inject
 * an operator of its own by its class. This post-processor comes first, because others may depend on an operator.
 */
public final class TransactionalOperatorWrapper implements BeanPostProcessor, PriorityOrdered {

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    /** A test's spy is made later, and must be the bean itself. The second pass covers factory beans. */
    @Override
    public Object postProcessBeforeInitialization(Object bean, String beanName) {
        return postProcessAfterInitialization(bean, beanName);
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String beanName) {
        return bean instanceof TransactionalOperator operator
                && operator.getClass().getName().startsWith("org.springframework.") && !isMockOrSpy(operator)
                ? new LockHoldingTransactionalOperator(operator, beanName) : bean;
    }

    /**
     * Asking Mockito would start its agent in every application that has it on the class path. The hash code of a real
     * operator is that of its manager, so only a mock or a spy gets that far.
     */
    private static boolean isMockOrSpy(Object operator) {
        return operator.hashCode() == System.identityHashCode(operator) && MockDetector.isMock(operator);
    }
}
