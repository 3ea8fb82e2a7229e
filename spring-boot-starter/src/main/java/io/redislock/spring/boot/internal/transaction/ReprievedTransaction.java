package io.redislock.spring.boot.internal.transaction;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.reactor.internal.thread.ChainedSubscriber;
import io.redislock.reactor.internal.work.EnclosingLeader;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.Reprieve;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.internal.transaction.kept.CommitCheck;
import java.util.Objects;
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
import reactor.core.publisher.Sinks;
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
    private volatile boolean granted;
    @GuardedBy("this")
    private @Nullable Reprieve reprieve;
    @GuardedBy("this")
    private @Nullable EnclosingWork lastFinishing;
    @GuardedBy("this")
    private @Nullable EnclosingWork lastStoppable;
    /** Is present once a cancel has found no reprieve. Work that began then would be cut off a moment later. */
    @GuardedBy("this")
    private Sinks.@Nullable Empty<Void> cancelReturned;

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

    /**
     * Returns the reprieve that the call's work must use itself, which is none in a reactive transaction.
     *
     * @param reprieve {@code null} for work that any cancel must stop
     */
    public static @Nullable Reprieve passToTransaction(@Nullable Reprieve reprieve, EnclosingRequest.Work work,
            ContextView call) {
        if (!TransactionAdvisors.SPRING_TX_PRESENT || CommitCheck.isOutsideTransactions(call)) {
            return reprieve;
        }
        ReprievedTransaction<?> outermost = call.getOrDefault(ReprievedTransaction.class, null);
        return outermost == null ? null : outermost.onWorkBeginning(reprieve, Objects.requireNonNull(work.scope()));
    }

    private synchronized @Nullable Reprieve onWorkBeginning(@Nullable Reprieve ofWork, EnclosingWork work) {
        if (ofWork == null) {
            lastStoppable = work;
            return null;
        }
        reprieve = ofWork;
        lastFinishing = work;
        return cancelReturned == null || ofWork.timeLeft().get().isZero() ? null
                : ofWork.missed(cancelReturned.asMono());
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
        Sinks.Empty<Void> returned = Sinks.empty();
        Reprieve possible = findReprieveOrRecord(returned);
        Mono<Throwable> mustStop = possible == null ? null : possible.tryGrant(WorkScope.current(context));
        if (mustStop == null) {
            upstream.cancel();
            returned.tryEmitEmpty();
            return;
        }
        granted = true;
        stop.update(mustStop.onErrorResume(Mono::just).subscribe(reason -> {
            upstream.cancel();
            // The drain ends with the release of the transaction's keys, which precedes its last signal. If closing
            // cuts a transaction off, the loss of those keys is logged.
            if (!(reason instanceof LockLostException loss && loss.reason() == LockLoss.CLOSED)) {
                onError(reason);
            }
        }));
        upstream.request(Long.MAX_VALUE);
    }

    /** A transaction that is only waiting in a long poll or an endless stream has nothing to finish. */
    private synchronized @Nullable Reprieve findReprieveOrRecord(Sinks.Empty<Void> returned) {
        if (reprieve == null || stop.isDisposed() || !singleResult.getAsBoolean()
                || isRunning(lastStoppable) && !isRunning(lastFinishing)) {
            cancelReturned = returned;
            return null;
        }
        return reprieve;
    }

    private static boolean isRunning(@Nullable EnclosingWork work) {
        return work != null && work.protectingLock() != null;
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
