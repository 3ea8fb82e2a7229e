package io.redislock.spring.boot.internal.transaction;

import java.lang.reflect.Method;
import java.util.Arrays;

import org.aopalliance.intercept.MethodInterceptor;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.Advisor;
import org.springframework.aop.Pointcut;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AdvisedSupport;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.util.ClassUtils;

/** Finds and wraps Spring's transaction advice in a proxy. This class can be loaded without spring-tx. */
public final class TransactionAdvisors {

    static final boolean SPRING_TX_PRESENT = ClassUtils.isPresent(
            "org.springframework.transaction.interceptor.TransactionInterceptor",
            TransactionAdvisors.class.getClassLoader());

    private TransactionAdvisors() {
    }

    public static boolean isTransactionAdvisor(Advisor advisor) {
        return SPRING_TX_PRESENT && advisor.getAdvice() instanceof TransactionInterceptor;
    }

    /** Returns the constant of {@link TransactionDefinition}, or -1 if the method declares no transaction. */
    static int findPropagation(MethodInterceptor advice, Method method, @Nullable Class<?> type) {
        TransactionAttributeSource source = ((TransactionInterceptor) advice).getTransactionAttributeSource();
        TransactionAttribute declared = source == null ? null : source.getTransactionAttribute(method, type);
        return declared == null ? -1 : declared.getPropagationBehavior();
    }

    /**
     * The advice must be wrapped before Spring builds the interceptor chain. If a pointcut depends on the method's
     * arguments, Spring puts an internal object into the chain in place of the advice, so a search of the finished
     * chain would miss it.
     */
    public static Advised copyWithLockHoldingInterceptor(Advised proxy) {
        AdvisedSupport copy = new AdvisedSupport();
        copy.setTargetSource(proxy.getTargetSource());
        copy.setPreFiltered(proxy.isPreFiltered());
        copy.addAdvisors(Arrays.stream(proxy.getAdvisors()).map(TransactionAdvisors::copyWithLockHoldingInterceptor)
                .toList());
        return copy;
    }

    private static Advisor copyWithLockHoldingInterceptor(Advisor advisor) {
        if (!isTransactionAdvisor(advisor)) {
            return advisor;
        }
        Pointcut methods = advisor instanceof PointcutAdvisor some ? some.getPointcut() : Pointcut.TRUE;
        return new DefaultPointcutAdvisor(methods,
                new LockHoldingTransactionInterceptor((MethodInterceptor) advisor.getAdvice(), false, () -> { }));
    }
}
