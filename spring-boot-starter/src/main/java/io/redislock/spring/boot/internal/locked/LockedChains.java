package io.redislock.spring.boot.internal.locked;

import java.io.Serializable;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.advice.Proxies;
import io.redislock.spring.boot.internal.advice.RepeatableInvocation;
import io.redislock.spring.boot.internal.advice.Tether;
import io.redislock.spring.boot.internal.transaction.GuardedTransactionInterceptor;
import io.redislock.spring.boot.internal.transaction.TransactionAdvice;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AdvisedSupport;
import org.springframework.aop.framework.AdvisorChainFactory;
import org.springframework.aop.interceptor.ExposeInvocationInterceptor;

/**
 * Builds the advice chains of a proxy that has locks or transactions, and leaves its advisors as they are. Transactions
 * get their guard. The whole chain of a {@link Locked} method becomes one interceptor, which runs it in a
 * {@link RepeatableInvocation}. Spring caches the chain and asks again whenever advice is added, so nothing can get in
 * front of that interceptor, as it could with an advisor.
 */
record LockedChains(AdvisorChainFactory original) implements AdvisorChainFactory, Serializable {

    @Override
    public List<Object> getInterceptorsAndDynamicInterceptionAdvice(
            Advised proxy, Method method, @Nullable Class<?> targetClass) {
        List<Object> advice = new ArrayList<>(original.getInterceptorsAndDynamicInterceptionAdvice(
                TransactionAdvice.guarded(proxy), method, targetClass));
        int lock = indexOfLock(advice);
        if (lock < 0) {
            return advice;
        }
        Class<?> type = targetClass == null ? method.getDeclaringClass() : targetClass;
        LockedMethod locked = ((Placeholder) advice.get(lock)).lockOf(method, type);
        advice.replaceAll(next -> next instanceof GuardedTransactionInterceptor transaction
                ? transaction.whenBlocking(locked::warnOfBlockingTransaction) : next);
        // Never past other advice: authorization or a retry may rely on being outside the lock.
        if (lock > 0 && advice.get(lock - 1) instanceof GuardedTransactionInterceptor) {
            Collections.swap(advice, lock - 1, lock);
            lock--;
        }
        List<Object> chain = new ArrayList<>(advice.subList(0, lock));
        chain.add(locked);
        chain.addAll(tethered(advice.subList(lock + 1, advice.size())));
        return List.of(new Whole(type, chain));
    }

    /** Whether the chain that this proxy would run for the method has a lock in it. */
    static boolean locks(AdvisedSupport proxy, Method method) {
        return proxy.getInterceptorsAndDynamicInterceptionAdvice(method, proxy.getTargetClass()).stream()
                .anyMatch(advice -> advice instanceof Whole || advice instanceof Placeholder);
    }

    private static int indexOfLock(List<Object> advice) {
        return advice.stream().map(Placeholder.class::isInstance).toList().indexOf(true);
    }

    /** Ends each stretch of other advice, which begins at the lock or at a transaction, with a tether. */
    private static List<Object> tethered(List<Object> advice) {
        List<Object> inner = advice.stream().filter(next -> !(next instanceof Placeholder)).toList(); // added twice
        List<Object> chain = new ArrayList<>();
        for (int index = 0; index < inner.size(); index++) {
            chain.add(inner.get(index));
            if (isOtherAdvice(inner, index) && !isOtherAdvice(inner, index + 1)) {
                chain.add(Tether.INNER_END);
            }
        }
        return chain;
    }

    private static boolean isOtherAdvice(List<Object> advice, int index) {
        return index < advice.size() && !(advice.get(index) instanceof GuardedTransactionInterceptor);
    }

    private record Whole(Class<?> type, List<Object> chain) implements MethodInterceptor {

        @Override
        public @Nullable Object invoke(MethodInvocation call) throws Throwable {
            return new RepeatableInvocation((ProxyMethodInvocation) call, type, chain).proceed();
        }
    }

    /** Marks the place of the lock in a chain. It runs only in a proxy whose chains could not be replaced. */
    record Placeholder(LockedMethods methods) implements MethodInterceptor {

        /** The advice ahead of the lock has run already. */
        @Override
        public Object invoke(MethodInvocation invocation) {
            ProxyMethodInvocation call = (ProxyMethodInvocation) invocation;
            AdvisedSupport proxy = Objects.requireNonNull(Proxies.configuration(call.getProxy()), "a Spring proxy");
            Object target = call.getThis();
            Class<?> type = target == null ? call.getMethod().getDeclaringClass() : target.getClass();
            LockedMethod method = lockOf(call.getMethod(), type);
            List<Object> advice = proxy.getInterceptorsAndDynamicInterceptionAdvice(call.getMethod(), type);
            int lock = indexOfLock(advice);
            if (advice.subList(0, lock).stream().anyMatch(outer -> outer != ExposeInvocationInterceptor.INSTANCE)) {
                method.warnings().warn("its proxy is frozen or no bean, so outer advice may skip the lock on a retry",
                        "Use an ordinary proxy, or call withLock in the method.");
            }
            return method.invoke(
                    new RepeatableInvocation(call, type, tethered(advice.subList(lock + 1, advice.size()))));
        }

        LockedMethod lockOf(Method method, Class<?> type) {
            return Objects.requireNonNull(methods.of(method, type), "matched by the pointcut");
        }
    }
}
