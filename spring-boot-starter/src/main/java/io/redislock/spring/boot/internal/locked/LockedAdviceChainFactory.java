package io.redislock.spring.boot.internal.locked;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.Mistake;
import io.redislock.spring.boot.internal.advice.ContextAndCancellationBridge;
import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import io.redislock.spring.boot.internal.advice.RepeatableInvocation;
import io.redislock.spring.boot.internal.jobs.SchedulerCall;
import io.redislock.spring.boot.internal.transaction.LockHoldingTransactionInterceptor;
import io.redislock.spring.boot.internal.transaction.TransactionAdvisors;
import java.io.Serializable;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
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
 * <li>It wraps transaction advice in a {@link LockHoldingTransactionInterceptor}.
 * <li>It makes every {@code proceed()} in a locked method's chain run all the remaining advice. Some advice, such as
 *     method security, may call {@code proceed()} twice. Spring runs each interceptor only once per call, so the second
 *     {@code proceed()} would otherwise skip the lock.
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
        LockedMethod locked = ((LockPlaceholderInterceptor) advice.get(lockIndex)).methods.of(method, type)
                .orElse(null);
        if (locked == null) {
            return advice;
        }
        locked.onNewProxy();
        advice.replaceAll(next -> next instanceof LockHoldingTransactionInterceptor transaction
                ? transaction.forLockedMethod(() -> reportBlockingTransaction(locked.findings())) : next);
        // The lock should enclose the transaction. But it never moves past other advice, because authorization or a
        // retry may rely on being outside the lock.
        if (lockIndex > 0 && advice.get(lockIndex - 1) instanceof LockHoldingTransactionInterceptor) {
            Collections.swap(advice, lockIndex - 1, lockIndex);
            lockIndex--;
        }
        if (advice.stream().skip(lockIndex).anyMatch(next -> next instanceof LockHoldingTransactionInterceptor inner
                && inner.suspendsCallersTransaction(method, type))) {
            locked.markAsSuspendingTransaction();
        }
        List<Object> chain = new ArrayList<>(advice.subList(0, lockIndex));
        chain.add(locked);
        chain.addAll(insertBridges(advice.subList(lockIndex + 1, advice.size())));
        return List.of(new RepeatableChainInterceptor(type, chain, locked));
    }

    private static void reportBlockingTransaction(Findings findings) {
        findings.report(Mistake.BLOCKING_TRANSACTION,
                "its transaction manager blocks, as those of JDBC and JPA do, so the transaction may run on an "
                        + "event loop, and it ends before the result is subscribed to",
                "Make it a plain @Transactional method without @Locked, and call it in "
                        + "locks.withLockCallable(key, lock -> bean.method()) from a pipeline, or in "
                        + "BlockingLocks.of(locks).withLock(key, lock -> bean.method()) from code that blocks.");
    }

    /** Checks the chain of a proxy in which this factory could not be installed. */
    public static void checkLockIsOutermost(List<Object> advice, Findings findings) {
        if (advice.stream().limit(Math.max(0, indexOfLockPlaceholder(advice)))
                .anyMatch(outer -> outer != ExposeInvocationInterceptor.INSTANCE)) {
            findings.report(Mistake.FROZEN_PROXY,
                    "its proxy is frozen or no bean, so outer advice may skip the lock on a retry",
                    "Use an ordinary proxy, or call withLock in the method.");
        }
    }

    public static boolean chainContainsLock(AdvisedSupport proxy, Method method) {
        return proxy.getInterceptorsAndDynamicInterceptionAdvice(method, proxy.getTargetClass()).stream()
                .anyMatch(advice -> advice instanceof RepeatableChainInterceptor
                        || advice instanceof LockPlaceholderInterceptor);
    }

    private static int indexOfLockPlaceholder(List<Object> advice) {
        return advice.stream().map(LockPlaceholderInterceptor.class::isInstance).toList().indexOf(true);
    }

    /**
     * Advice inside the lock, such as a cache, may drop the Reactor context and the cancel signal. A bridge after each
     * group of non-transaction advice restores them, as in {@code [cache, retry, INNER_INTERCEPTOR, transaction]}.
     */
    private static List<Object> insertBridges(List<Object> advice) {
        // There is a second placeholder if the lock's advisor was added to the proxy twice.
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
     * Runs a locked method's chain in Spring's place. It must enclose all the advice, so it is not an ordinary advisor:
     * an advisor that is added later could end up outside it.
     */
    private record RepeatableChainInterceptor(Class<?> type, List<Object> chain, LockedMethod locked)
            implements MethodInterceptor {

        @Override
        public @Nullable Object invoke(MethodInvocation call) throws Throwable {
            RepeatableInvocation invocation = new RepeatableInvocation((ProxyMethodInvocation) call, type, chain);
            SchedulerCall scheduled = locked.recognizeScheduler(invocation);
            return locked.resultFor(scheduled, invocation.proceed());
        }
    }

    /**
     * Marks the position of the lock in an advice chain, where the factory puts the {@link LockedMethod}. The
     * placeholder itself runs only if the factory could not be installed, because the proxy is frozen or is not a bean.
     * The advice before the lock has then run already. It also fails the calls of a method with an invalid annotation.
     */
    record LockPlaceholderInterceptor(LockedMethods methods) implements MethodInterceptor {

        @Override
        public @Nullable Object invoke(MethodInvocation invocation) {
            ProxyMethodInvocation call = (ProxyMethodInvocation) invocation;
            AdvisedSupport proxy = Objects.requireNonNull(ProxyIntrospection.findProxyConfiguration(call.getProxy()),
                    "a Spring proxy");
            Object target = call.getThis();
            Class<?> type = target == null ? call.getMethod().getDeclaringClass() : target.getClass();
            LockedMethod method = methods.of(call.getMethod(), type).orElseThrow(methods.refusals()::failure);
            List<Object> advice = proxy.getInterceptorsAndDynamicInterceptionAdvice(call.getMethod(), type);
            checkLockIsOutermost(advice, method.findings());
            RepeatableInvocation rest = new RepeatableInvocation(call, type,
                    insertBridges(advice.subList(indexOfLockPlaceholder(advice) + 1, advice.size())));
            return method.resultFor(method.recognizeScheduler(rest), method.invoke(rest));
        }
    }
}
