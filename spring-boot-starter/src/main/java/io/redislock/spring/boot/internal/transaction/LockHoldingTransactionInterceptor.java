package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.internal.advice.ContextAndCancellationBridge;
import io.redislock.spring.boot.internal.advice.ReactiveResultType;
import io.redislock.spring.boot.internal.coroutine.ConditionallyDecoratedFlow;
import io.redislock.spring.boot.internal.coroutine.CoroutineInvocations;
import io.redislock.spring.boot.internal.transaction.kept.BlockingTransactionLocks;
import io.redislock.spring.boot.internal.transaction.kept.CommitCheck;
import java.lang.reflect.AccessibleObject;
import java.lang.reflect.Method;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.KotlinDetector;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Puts the outer wrapper of {@link GuardedTransaction} around Spring's transaction interceptor, and the inner one
 * around the body. This class can be loaded without spring-tx.
 *
 * @param methodIsLocked whether the method has a lock of its own
 */
public record LockHoldingTransactionInterceptor(MethodInterceptor delegate, boolean methodIsLocked,
        Runnable onBlockingTransaction) implements MethodInterceptor {

    /** Returns a copy that runs the callback whenever a reactive method is called in a blocking transaction. */
    public LockHoldingTransactionInterceptor forLockedMethod(Runnable report) {
        return new LockHoldingTransactionInterceptor(delegate, true, report);
    }

    public boolean suspendsCallersTransaction(Method method, Class<?> type) {
        int propagation = TransactionAdvisors.findPropagation(delegate, method, type);
        return propagation == TransactionDefinition.PROPAGATION_REQUIRES_NEW
                || propagation == TransactionDefinition.PROPAGATION_NOT_SUPPORTED;
    }

    @Override
    public @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
        Method method = invocation.getMethod();
        if (!ReactiveResultType.mayReturnReactiveType(method)) {
            try {
                return delegate.invoke(invocation);
            } catch (Throwable failure) {
                BlockingTransactionLocks.endUnreported();
                throw failure;
            }
        }
        InvocationState state = new InvocationState(invocation);
        Object result = delegate.invoke(new RollbackOnCancelInvocation((ProxyMethodInvocation) invocation, state));
        state.returned = true;
        // A reactive transaction calls the method only on subscription. So if Spring has called it already, there was
        // either no transaction or a blocking one, which does not wait for the publisher and needs no wrapper.
        ReactiveResultType type = state.proceeded ? null : ReactiveResultType.findIfLazyReactiveType(method, result);
        if (result == null || type == null) {
            return result;
        }
        if (type.isFlow()) {
            return ConditionallyDecoratedFlow.of(result,
                    context -> CallContext.of(context).inheritedOrThreadScope() != null,
                    flow -> Flux.deferContextual(context -> state.wrap(flow, method, type, context)));
        }
        Publisher<Object> transaction = type.adapter().toPublisher(result);
        return type.fromPublisher(type.adapter().isMultiValue()
                ? Flux.deferContextual(context -> state.wrap(transaction, method, type, context))
                : Mono.deferContextual(context -> ReactiveResultType.toMono(ReprievedTransaction.around(
                        state.wrap(transaction, method, type, context), context, () -> true))));
    }

    /** The state that all clones of one invocation share. */
    private final class InvocationState {

        private final MethodInvocation invocation;
        private volatile boolean proceeded;
        private volatile boolean returned;
        private volatile boolean outermost;
        /** Stays null until the transaction starts under a lock, because only then is the body wrapped. */
        private volatile @Nullable ReactiveResultType resultTypeUnderLock;

        InvocationState(MethodInvocation invocation) {
            this.invocation = invocation;
        }

        void onProceed() {
            proceeded = true;
            if (!returned && TransactionSynchronizationManager.isActualTransactionActive()) {
                onBlockingTransaction.run();
            }
        }

        int propagation() {
            Object target = invocation.getThis();
            return TransactionAdvisors.findPropagation(delegate, invocation.getMethod(),
                    target == null ? null : AopUtils.getTargetClass(target));
        }

        Publisher<Object> wrap(Publisher<Object> transaction, Method method, ReactiveResultType type,
                ContextView context) {
            WorkScope scope = CallContext.of(context).inheritedOrThreadScope();
            if (scope == null) {
                outermost = CommitCheck.isOutsideTransactions(context);
                return transaction;
            }
            resultTypeUnderLock = type;
            return GuardedTransaction.holdLockUntilTransactionEnds(transaction,
                    () -> ClassUtils.getQualifiedMethodName(method), scope,
                    methodIsLocked ? scope.whenCancelIgnored() : Mono.never());
        }
    }

    /**
     * The invocation that Spring's interceptor gets. Under a lock, {@code proceed()} wraps the body.
     *
     * <p>A separate interceptor would wrap only the first try. If the application resubscribes, as with
     * {@code retry()}, Spring begins a new transaction and calls {@code proceed()} on the same invocation again, which
     * skips all interceptors that have already run.
     *
     * <p>All of {@link ProxyMethodInvocation} is implemented, because a subclass of Spring's interceptor may need it.
     */
    private record RollbackOnCancelInvocation(ProxyMethodInvocation invocation, InvocationState state)
            implements ProxyMethodInvocation {

        @Override
        public @Nullable Object proceed() throws Throwable {
            state.onProceed();
            ReactiveResultType type = state.resultTypeUnderLock;
            if (type == null) {
                return state.returned ? CommitCheck.registerAfter(invocation.proceed(), state.outermost)
                        : invocation.proceed();
            }
            Flux<Object> body = Flux.defer(() ->
                    ContextAndCancellationBridge.proceedWithBridge(invocation, rest -> proceedAsPublisher(rest, type)));
            boolean nested = state.propagation() == TransactionDefinition.PROPAGATION_NESTED;
            return type.fromPublisher(
                    Flux.deferContextual(context -> GuardedTransaction.wrapBodyToFailOnCancel(body, nested, context)));
        }

        private static Publisher<Object> proceedAsPublisher(MethodInvocation rest, ReactiveResultType type) {
            if (KotlinDetector.isSuspendingFunction(rest.getMethod()) || type.isFlow()) {
                return CoroutineInvocations.invokeDeferringRelease(rest);
            }
            try {
                Object result = rest.proceed();
                // A null Mono rolls the transaction back, as it does with Spring's advice alone.
                if (result == null && rest.getMethod().getReturnType() == Mono.class) {
                    throw new NullPointerException(rest.getMethod() + " returned null");
                }
                return type.adapter().toPublisher(result);
            } catch (Throwable thrown) {
                return Mono.error(thrown);
            }
        }

        @Override
        public Method getMethod() {
            return invocation.getMethod();
        }

        @Override
        public Object[] getArguments() {
            return invocation.getArguments();
        }

        @Override
        public @Nullable Object getThis() {
            return invocation.getThis();
        }

        @Override
        public AccessibleObject getStaticPart() {
            return invocation.getStaticPart();
        }

        @Override
        public Object getProxy() {
            return invocation.getProxy();
        }

        @Override
        public MethodInvocation invocableClone() {
            return new RollbackOnCancelInvocation((ProxyMethodInvocation) invocation.invocableClone(), state);
        }

        @Override
        public MethodInvocation invocableClone(Object... arguments) {
            return new RollbackOnCancelInvocation((ProxyMethodInvocation) invocation.invocableClone(arguments), state);
        }

        @Override
        public void setArguments(Object... arguments) {
            invocation.setArguments(arguments);
        }

        @Override
        public void setUserAttribute(String key, @Nullable Object value) {
            invocation.setUserAttribute(key, value);
        }

        @Override
        public @Nullable Object getUserAttribute(String key) {
            return invocation.getUserAttribute(key);
        }
    }
}
