package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.internal.advice.ResultType;
import io.redislock.spring.boot.internal.advice.Tether;
import io.redislock.spring.boot.internal.coroutine.ConditionalFlow;
import io.redislock.spring.boot.internal.coroutine.CoroutineAdvice;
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
 * Spring's transaction advice, with the two halves of a {@link GuardedTransaction} directly outside and inside it. Also
 * loads in an application without spring-tx.
 */
public record GuardedTransactionInterceptor(MethodInterceptor transactions, Runnable onBlocking)
        implements MethodInterceptor {

    /** A copy that reports each call of a reactive method whose transaction is bound to a thread. */
    public GuardedTransactionInterceptor whenBlocking(Runnable report) {
        return new GuardedTransactionInterceptor(transactions, report);
    }

    @Override
    public @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
        Method method = invocation.getMethod();
        if (!ResultType.mayBeLazy(method)) {
            return transactions.invoke(invocation);
        }
        Call call = new Call();
        Object result = transactions.invoke(new Body((ProxyMethodInvocation) invocation, call));
        call.returned = true;
        // Only a reactive transaction calls the method later; any other is over by now.
        ResultType type = call.proceeded ? null : ResultType.of(method, result);
        if (result == null || type == null) {
            return result;
        }
        if (type.isFlow()) {
            return ConditionalFlow.of(result, context -> CallContext.of(context).workOrBlocking() != null,
                    flow -> Flux.deferContextual(context -> call.guard(flow, method, type, context)));
        }
        Publisher<Object> transaction = type.adapter().toPublisher(result);
        return type.fromPublisher(type.adapter().isMultiValue()
                ? Flux.deferContextual(context -> call.guard(transaction, method, type, context))
                : Mono.deferContextual(context -> ResultType.single(call.guard(transaction, method, type, context))));
    }

    /** What the copies of one invocation share. */
    private final class Call {

        private volatile boolean proceeded;
        private volatile boolean returned;
        /** Set once the transaction is subscribed to under a lock. Until then, the method is left alone. */
        private volatile @Nullable ResultType guarded;

        void proceeding() {
            proceeded = true;
            if (!returned && TransactionSynchronizationManager.isActualTransactionActive()) {
                onBlocking.run();
            }
        }

        Publisher<Object> guard(Publisher<Object> transaction, Method method, ResultType type, ContextView context) {
            WorkScope scope = CallContext.of(context).workOrBlocking();
            if (scope == null) {
                return transaction;
            }
            guarded = type;
            return GuardedTransaction.around(transaction, method, scope);
        }
    }

    /**
     * Not a second interceptor, because Spring skips inner interceptors when a transaction is resubscribed. It offers
     * all that the invocation does, since a subclass of Spring's advice may use that.
     */
    private record Body(ProxyMethodInvocation invocation, Call call) implements ProxyMethodInvocation {

        @Override
        public @Nullable Object proceed() throws Throwable {
            call.proceeding();
            ResultType type = call.guarded;
            if (type == null) {
                return invocation.proceed();
            }
            Flux<Object> body = Flux.defer(() -> Tether.anchor(invocation, rest -> run(rest, type)));
            return type.fromPublisher(Flux.deferContextual(context -> GuardedTransaction.body(body, context)));
        }

        private static Publisher<Object> run(MethodInvocation rest, ResultType type) {
            if (KotlinDetector.isSuspendingFunction(rest.getMethod()) || type.isFlow()) {
                return CoroutineAdvice.held(rest);
            }
            try {
                Object result = rest.proceed();
                if (result == null && rest.getMethod().getReturnType() == Mono.class) { // Spring rolls back on this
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
            return new Body((ProxyMethodInvocation) invocation.invocableClone(), call);
        }

        @Override
        public MethodInvocation invocableClone(Object... arguments) {
            return new Body((ProxyMethodInvocation) invocation.invocableClone(arguments), call);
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
