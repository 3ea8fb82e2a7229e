package io.redislock.spring.boot.internal.locked;

import io.redislock.spring.boot.internal.advice.ContextAndCancellationBridge;
import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import io.redislock.spring.boot.internal.transaction.LockHoldingTransactionInterceptor;
import io.redislock.spring.boot.internal.transaction.TransactionAdvisors;
import java.io.Serializable;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.advice.RepeatableInvocation;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AdvisedSupport;
import org.springframework.aop.framework.AdvisorChainFactory;
import org.springframework.aop.interceptor.ExposeInvocationInterceptor;

/**
 * Builds the advice chains of a proxy with {@link Locked} or transactional methods, without changing the proxy's
 * advisors. It makes two main changes to the chains that Spring would build:
 * <ul>
 * <li>It wraps transaction advice in a {@link LockHoldingTransactionInterceptor}, which keeps a lock held until the
 *     transaction has ended.
 * <li>It makes every {@code proceed()} in a locked method's chain run all the remaining advice. Some advice, such as
 *     method security, may call {@code proceed()} twice. Spring runs each interceptor only once, so the second call
 *     would otherwise skip the lock.
 * </ul>
 */
public record LockedAdviceChainFactory(AdvisorChainFactory delegate) implements AdvisorChainFactory, Serializable {

    @Override
    public List<Object> getInterceptorsAndDynamicInterceptionAdvice(
            Advised proxy, Method method, @Nullable Class<?> targetClass) {
        List<Object> advice = new ArrayList<>(delegate.getInterceptorsAndDynamicInterceptionAdvice(
                TransactionAdvisors.copyWithLockHoldingInterceptor(proxy), method, targetClass));
        int lockIndex = indexOfLockPlaceholder(advice);
        if (lockIndex < 0) {
            return advice;
        }
        Class<?> type = targetClass == null ? method.getDeclaringClass() : targetClass;
        LockedMethod locked = ((LockPlaceholderInterceptor) advice.get(lockIndex)).lockedMethodFor(method, type);
        advice.replaceAll(next -> next instanceof LockHoldingTransactionInterceptor transaction
                ? transaction.copyThatReportsBlockingTransactions(locked::warnOfBlockingTransaction) : next);
        // If the transaction directly precedes the lock, the two are swapped, so that the lock encloses the
        // transaction. The lock never moves past other advice, because authorization or a retry may rely on being
        // outside the lock.
        if (lockIndex > 0 && advice.get(lockIndex - 1) instanceof LockHoldingTransactionInterceptor) {
            Collections.swap(advice, lockIndex - 1, lockIndex);
            lockIndex--;
        }
        List<Object> chain = new ArrayList<>(advice.subList(0, lockIndex));
        chain.add(locked);
        chain.addAll(insertContextAndCancellationBridges(advice.subList(lockIndex + 1, advice.size())));
        // Advice that runs before the lock, such as method security, may call proceed() twice. Spring runs each
        // interceptor only once per call, so the second proceed() would run the method without the lock. To prevent
        // that, give Spring a single interceptor that runs the chain itself. There, every proceed() runs all the
        // remaining advice, including the lock.
        return List.of(new RepeatableChainInterceptor(type, chain));
    }

    /** Returns whether the advice chain that the proxy would run for the method contains a lock. */
    public static boolean chainContainsLock(AdvisedSupport proxy, Method method) {
        return proxy.getInterceptorsAndDynamicInterceptionAdvice(method, proxy.getTargetClass()).stream()
                .anyMatch(advice -> advice instanceof RepeatableChainInterceptor
                        || advice instanceof LockPlaceholderInterceptor);
    }

    private static int indexOfLockPlaceholder(List<Object> advice) {
        return advice.stream().map(LockPlaceholderInterceptor.class::isInstance).toList().indexOf(true);
    }

    /**
     * Returns the advice that runs inside the lock, with {@link ContextAndCancellationBridge#INNER_INTERCEPTOR}
     * inserted after each group of non-transaction advice. For example, {@code [cache, retry, transaction]} becomes
     * {@code [cache, retry, INNER_INTERCEPTOR, transaction]}. Advice such as a cache may drop the Reactor context and
     * the cancel signal, and the interceptor restores them.
     */
    private static List<Object> insertContextAndCancellationBridges(List<Object> advice) {
        // If the lock's advisor was added to the proxy twice, the chain contains a second interceptor for the lock.
        // That duplicate is dropped.
        List<Object> inner = advice.stream().filter(next -> !(next instanceof LockPlaceholderInterceptor)).toList();
        List<Object> chain = new ArrayList<>();
        for (int index = 0; index < inner.size(); index++) {
            chain.add(inner.get(index));
            if (isNonTransactionAdvice(inner, index) && !isNonTransactionAdvice(inner, index + 1)) {
                chain.add(ContextAndCancellationBridge.INNER_INTERCEPTOR);
            }
        }
        return chain;
    }

    private static boolean isNonTransactionAdvice(List<Object> advice, int index) {
        return index < advice.size() && !(advice.get(index) instanceof LockHoldingTransactionInterceptor);
    }

    /**
     * Runs the advice chain of a locked method in Spring's place, so that every {@code proceed()} runs all the
     * remaining advice. Spring runs each interceptor only once per call. If an advice called {@code proceed()} a second
     * time, Spring would therefore run the method without the lock.
     *
     * <p>This interceptor must enclose all the advice. It is not registered as an ordinary advisor, because an advisor
     * that is added later could end up outside it.
     */
    private record RepeatableChainInterceptor(Class<?> type, List<Object> chain) implements MethodInterceptor {

        @Override
        public @Nullable Object invoke(MethodInvocation call) throws Throwable {
            return new RepeatableInvocation((ProxyMethodInvocation) call, type, chain).proceed();
        }
    }

    /**
     * Marks the position of the lock in an advice chain. {@link LockedAdviceChainFactory} normally replaces this
     * placeholder with the {@link LockedMethod}. The placeholder itself runs only if that factory could not be
     * installed in the proxy, because the proxy is frozen or is not a bean.
     */
    record LockPlaceholderInterceptor(LockedMethods methods) implements MethodInterceptor {

        /**
         * Locks the call, and runs only the advice that follows the lock in the chain. The advice before the lock has
         * already run when Spring calls this interceptor.
         */
        @Override
        public Object invoke(MethodInvocation invocation) {
            ProxyMethodInvocation call = (ProxyMethodInvocation) invocation;
            AdvisedSupport proxy = Objects.requireNonNull(ProxyIntrospection.findProxyConfiguration(call.getProxy()),
                    "a Spring proxy");
            Object target = call.getThis();
            Class<?> type = target == null ? call.getMethod().getDeclaringClass() : target.getClass();
            LockedMethod method = lockedMethodFor(call.getMethod(), type);
            List<Object> advice = proxy.getInterceptorsAndDynamicInterceptionAdvice(call.getMethod(), type);
            int lockIndex = indexOfLockPlaceholder(advice);
            if (advice.subList(0, lockIndex).stream()
                    .anyMatch(outer -> outer != ExposeInvocationInterceptor.INSTANCE)) {
                method.warnings()
                        .warnOnce("its proxy is frozen or no bean, so outer advice may skip the lock on a retry",
                        "Use an ordinary proxy, or call withLock in the method.");
            }
            return method.invoke(
                    new RepeatableInvocation(call, type,
                            insertContextAndCancellationBridges(advice.subList(lockIndex + 1, advice.size()))));
        }

        LockedMethod lockedMethodFor(Method method, Class<?> type) {
            return Objects.requireNonNull(methods.of(method, type), "matched by the pointcut");
        }
    }
}
