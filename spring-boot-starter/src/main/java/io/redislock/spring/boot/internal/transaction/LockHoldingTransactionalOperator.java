package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.internal.coroutine.SubscribedCoroutines;
import io.redislock.spring.boot.internal.transaction.kept.CommitCheck;
import java.util.concurrent.atomic.AtomicBoolean;
import org.reactivestreams.Publisher;
import org.springframework.transaction.reactive.TransactionCallback;
import org.springframework.transaction.reactive.TransactionalOperator;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Puts the wrappers of {@link GuardedTransaction} around an operator's transactions that begin under a lock. The
 * operator's other methods, and Spring's Kotlin extensions, all call {@link #execute}.
 */
final class LockHoldingTransactionalOperator implements TransactionalOperator {

    private static final boolean COROUTINES_PRESENT =
            ClassUtils.isPresent("kotlinx.coroutines.Job", LockHoldingTransactionalOperator.class.getClassLoader());

    private final TransactionalOperator delegate;
    private final String beanName;

    LockHoldingTransactionalOperator(TransactionalOperator delegate, String beanName) {
        this.delegate = delegate;
        this.beanName = beanName;
    }

    @Override
    public <T> Flux<T> execute(TransactionCallback<T> action) {
        return Flux.deferContextual(context -> {
            AtomicBoolean singleResult = new AtomicBoolean();
            TransactionCallback<T> noted = status -> {
                Publisher<T> body = action.doInTransaction(status);
                singleResult.set(body instanceof Mono);
                return body;
            };
            WorkScope scope = CallContext.of(context).inheritedOrThreadScope();
            return ReprievedTransaction.around(scope == null
                    ? delegate.execute(status -> CommitCheck.registerAfter(noted.doInTransaction(status),
                            CommitCheck.isOutsideTransactions(context)))
                    : executeUnderLock(noted, scope), context, singleResult::get);
        });
    }

    @SuppressWarnings("unchecked")
    private <T> Publisher<T> executeUnderLock(TransactionCallback<T> action, WorkScope scope) {
        Flux<Object> transaction = delegate.execute(status -> {
            Flux<Object> body =
                    Flux.deferContextual(context -> track(action.doInTransaction(status), context));
            return Flux.deferContextual(context ->
                    GuardedTransaction.wrapBodyToFailOnCancel(body, status.isNested(), context));
        });
        return (Publisher<T>) GuardedTransaction.holdLockUntilTransactionEnds(transaction,
                () -> "the operator " + beanName, scope, Mono.never());
    }

    private static Flux<Object> track(Publisher<?> body, ContextView context) {
        return COROUTINES_PRESENT ? SubscribedCoroutines.trackAfterCancel(body, context) : Flux.from(body);
    }
}
