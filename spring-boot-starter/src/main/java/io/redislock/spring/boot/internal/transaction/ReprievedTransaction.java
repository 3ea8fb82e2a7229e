package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.thread.ChainedSubscriber;
import io.redislock.reactor.internal.work.EnclosingLeader;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.Reprieve;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.internal.transaction.kept.CommitCheck;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.FluxOperator;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * The subscriber of an outermost reactive transaction, which takes over the {@link Reprieve} of the locked work inside
 * it. Letting only that work finish would be futile, because the cancel would still roll its writes back.
 */
public final class ReprievedTransaction<T> extends ChainedSubscriber<T> implements Subscription {

    private final Context context;
    private final BooleanSupplier singleResult;
    private final Disposable.Swap stop = Disposables.swap();
    private Subscription upstream = Operators.emptySubscription();
    private volatile @Nullable Reprieve reprieve;
    private volatile boolean granted;

    private ReprievedTransaction(CoreSubscriber<? super T> actual, BooleanSupplier singleResult) {
        super(actual);
        this.context = actual.currentContext().put(ReprievedTransaction.class, this);
        this.singleResult = singleResult;
    }

    /** @param singleResult is asked at the cancel. A stream is always rolled back, because it may never end. */
    static <T> Publisher<T> around(Publisher<T> transaction, ContextView caller, BooleanSupplier singleResult) {
        if (!CommitCheck.isOutsideTransactions(caller)
                || !caller.hasKey(EnclosingLeader.class) && !caller.hasKey(EnclosingRequest.Provider.class)) {
            return transaction;
        }
        return new FluxOperator<T, T>(Flux.from(transaction)) {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                source.subscribe(new ReprievedTransaction<T>(actual, singleResult));
            }
        };
    }

    /** Returns {@code null} if the call is in a reactive transaction, and otherwise the reprieve. */
    public static @Nullable Reprieve passToTransaction(Reprieve reprieve, ContextView call) {
        if (!TransactionAdvisors.SPRING_TX_PRESENT || CommitCheck.isOutsideTransactions(call)) {
            return reprieve;
        }
        call.<ReprievedTransaction<?>>getOrEmpty(ReprievedTransaction.class)
                .ifPresent(outermost -> outermost.reprieve = reprieve);
        return null;
    }

    @Override
    public Context currentContext() {
        return context;
    }

    @Override
    public void onSubscribe(Subscription subscription) {
        upstream = subscription;
        actual.onSubscribe(this);
    }

    @Override
    public void request(long n) {
        upstream.request(n);
    }

    @Override
    public void cancel() {
        if (granted) {
            return;
        }
        Reprieve possible = reprieve;
        Mono<Throwable> mustStop = possible == null || stop.isDisposed() || !singleResult.getAsBoolean() ? null
                : possible.tryGrant(WorkScope.current(context));
        if (mustStop == null) {
            upstream.cancel();
            return;
        }
        granted = true;
        stop.update(mustStop.onErrorResume(Mono::just).subscribe(reason -> {
            upstream.cancel();
            onError(reason);
        }));
        upstream.request(Long.MAX_VALUE);
    }

    @Override
    public void onNext(T value) {
        if (granted) {
            EnclosingRequest.discard(context, value, false);
        } else {
            actual.onNext(value);
        }
    }

    @Override
    public void onError(Throwable failure) {
        stop.dispose();
        if (granted) {
            LOCK_LOG.warn("A transaction with locked work failed after its call was cancelled", failure);
        } else {
            actual.onError(failure);
        }
    }

    @Override
    public void onComplete() {
        stop.dispose();
        if (!granted) {
            actual.onComplete();
        }
    }

    @Override
    @SuppressWarnings("rawtypes")
    public @Nullable Object scanUnsafe(Attr key) {
        return key == Attr.PARENT ? upstream : super.scanUnsafe(key);
    }
}
