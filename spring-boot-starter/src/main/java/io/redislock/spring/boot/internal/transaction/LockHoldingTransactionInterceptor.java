package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.internal.advice.ContextAndCancellationBridge;
import io.redislock.spring.boot.internal.advice.ReactiveResultType;
import io.redislock.spring.boot.internal.coroutine.ConditionallyDecoratedFlow;
import io.redislock.spring.boot.internal.coroutine.CoroutineInvocations;
import java.lang.reflect.AccessibleObject;
import java.lang.reflect.Method;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.core.KotlinDetector;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Wraps Spring's transaction interceptor, so that a lock stays held until a reactive transaction under that lock has
 * ended. It uses {@link GuardedTransaction} to wrap two publishers:
 * <ul>
 * <li>The transactional method's result, so that a cancel makes Spring roll back.
 * <li>The result of Spring's interceptor, so that the lock's release waits for the commit or rollback.
 * </ul>
 *
 * <p>This class can be loaded in an application without spring-tx.
 */
public record LockHoldingTransactionInterceptor(MethodInterceptor delegate, Runnable onBlockingTransaction)
        implements MethodInterceptor {

    /**
     * Returns a copy of this interceptor that runs the callback whenever a reactive method is called in a blocking
     * transaction, which is one that is bound to a thread, as with JDBC or JPA.
     */
    public LockHoldingTransactionInterceptor copyThatReportsBlockingTransactions(Runnable report) {
        return new LockHoldingTransactionInterceptor(delegate, report);
    }

    @Override
    public @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
        Method method = invocation.getMethod();
        if (!ReactiveResultType.mayReturnReactiveType(method)) {
            return delegate.invoke(invocation);
        }
        InvocationState state = new InvocationState();
        Object result = delegate.invoke(new RollbackOnCancelInvocation((ProxyMethodInvocation) invocation, state));
        state.returned = true;
        // Only a reactive transaction needs a wrapper that keeps the lock held, because it commits or rolls back after
        // this interceptor has returned. To recognize one, check whether Spring has already called the @Transactional
        // method:
        // - If not, the transaction is reactive, and Spring will call the method on subscription. Wrap the result.
        // - If so, there was either no transaction or a blocking one (JDBC, JPA), which does not wait for the method's
        //   publisher. Return the result unchanged.
        ReactiveResultType type = state.proceeded ? null : ReactiveResultType.findIfLazyReactiveType(method, result);
        if (result == null || type == null) {
            return result;
        }
        if (type.isFlow()) {
            return ConditionallyDecoratedFlow.of(result,
                    context -> CallContext.of(context).inheritedOrThreadScope() != null,
                    flow -> Flux.deferContextual(context -> state.wrapIfUnderLock(flow, method, type, context)));
        }
        Publisher<Object> transaction = type.adapter().toPublisher(result);
        return type.fromPublisher(type.adapter().isMultiValue()
                ? Flux.deferContextual(context -> state.wrapIfUnderLock(transaction, method, type, context))
                : Mono.deferContextual(context ->
                        ReactiveResultType.toMono(state.wrapIfUnderLock(transaction, method, type, context))));
    }

    /** The state of one call of the transactional method, which is common to all clones of its invocation. */
    private final class InvocationState {

        private volatile boolean proceeded;
        private volatile boolean returned;
        /**
         * The transactional method's reactive result type, needed to wrap its result so that a cancel causes a
         * rollback. Only a transaction under a lock needs that wrapper, so the field stays null until the transaction
         * starts under a lock.
         */
        private volatile @Nullable ReactiveResultType resultTypeUnderLock;

        void recordProceedAndReportBlockingTransaction() {
            proceeded = true;
            if (!returned && TransactionSynchronizationManager.isActualTransactionActive()) {
                onBlockingTransaction.run();
            }
        }

        Publisher<Object> wrapIfUnderLock(Publisher<Object> transaction, Method method, ReactiveResultType type,
                ContextView context) {
            WorkScope scope = CallContext.of(context).inheritedOrThreadScope();
            if (scope == null) {
                return transaction;
            }
            resultTypeUnderLock = type;
            return GuardedTransaction.holdLockUntilTransactionEnds(transaction, method, scope);
        }
    }

    /**
     * The invocation that is passed to Spring's transaction interceptor. Under a lock, {@code proceed()} wraps the
     * transactional method's result, so that a cancel makes Spring roll back.
     *
     * <p>The wrapping happens here, and not in a separate interceptor, because of retries. If the application
     * resubscribes, as with {@code retry()}, Spring begins a new transaction and calls {@code proceed()} on the same
     * invocation again. That second call skips all interceptors that have already run, so a separate interceptor would
     * wrap only the first try.
     *
     * <p>All of {@link ProxyMethodInvocation} is implemented, because a subclass of Spring's interceptor may need it.
     */
    private record RollbackOnCancelInvocation(ProxyMethodInvocation invocation, InvocationState state)
            implements ProxyMethodInvocation {

        @Override
        public @Nullable Object proceed() throws Throwable {
            state.recordProceedAndReportBlockingTransaction();
            ReactiveResultType type = state.resultTypeUnderLock;
            if (type == null) {
                return invocation.proceed();
            }
            Flux<Object> body = Flux.defer(() ->
                    ContextAndCancellationBridge.proceedWithBridge(invocation, rest -> proceedAsPublisher(rest, type)));
            return type.fromPublisher(Flux.deferContextual(context ->
                    GuardedTransaction.wrapBodyToFailOnCancel(body, context)));
        }

        private static Publisher<Object> proceedAsPublisher(MethodInvocation rest, ReactiveResultType type) {
            if (KotlinDetector.isSuspendingFunction(rest.getMethod()) || type.isFlow()) {
                return CoroutineInvocations.invokeHoldingLockUntilCoroutineEnds(rest);
            }
            try {
                Object result = rest.proceed();
                // A method that returns null instead of a Mono is treated as failed, so that its transaction rolls
                // back, as it does with Spring's transaction advice alone.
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
