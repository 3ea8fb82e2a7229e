package io.redislock.spring.boot.internal.transaction;

import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;

import io.redislock.reactor.internal.composed.TransactionLocks;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.springframework.transaction.reactive.TransactionContext;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.SignalType;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * One subscription to a transactional method or operator bean, as an entry in the Reactor context.
 *
 * <p>Spring skips {@code afterCompletion} if a transaction is cancelled while it is suspended, or a callback before its
 * commit fails with a checked exception. So a reactive transaction keeps locks only inside such a call, whose end shows
 * that the transaction is over.
 */
final class TransactionalCall {

    private final @Nullable TransactionalCall enclosing;
    private final Queue<ReactiveTransactionLocks> transactions = new ConcurrentLinkedQueue<>();
    /**
     * The locks of those transactions and of the streams inside this call, in which its consumers run. The newest come
     * first, because an inner transaction may have an outer one's turn.
     */
    private final Deque<TransactionLocks> joinable = new ConcurrentLinkedDeque<>();
    private volatile boolean stream;
    private volatile boolean joined;
    private volatile boolean ended;

    TransactionalCall(ContextView caller) {
        this.enclosing = findOwner(caller);
    }

    /** Returns the innermost call that has not joined its caller's transaction. */
    static @Nullable TransactionalCall findOwner(ContextView context) {
        TransactionalCall call = context.getOrDefault(TransactionalCall.class, null);
        return call != null && call.joined ? call.enclosing : call;
    }

    /** A call inside a transaction may leave that open, even with {@code NOT_SUPPORTED} of another manager. */
    static boolean isInTransaction(ContextView caller) {
        TransactionContext transaction = caller.getOrDefault(TransactionContext.class, null);
        return transaction != null && transaction.isActualTransactionActive();
    }

    Context addToContext(Context caller) {
        return caller.put(TransactionalCall.class, this);
    }

    <T> Publisher<T> around(Publisher<T> transaction) {
        Consumer<SignalType> end = signal -> onEnd(signal == SignalType.CANCEL);
        return transaction instanceof Mono<T> mono ? mono.doFinally(end).contextWrite(this::addToContext)
                : Flux.from(transaction).doFinally(end).contextWrite(this::addToContext);
    }

    /** Call this before the body runs. */
    void setJoined(boolean callersTransaction) {
        joined = callersTransaction;
    }

    /** Call this with the context of a body that is about to run. */
    static void markAsStream(ContextView body) {
        body.<TransactionalCall>getOrEmpty(TransactionalCall.class).ifPresent(TransactionalCall::markAsStream);
    }

    void markAsStream() {
        stream = true;
    }

    boolean hasEnded() {
        return ended;
    }

    void add(ReactiveTransactionLocks transaction) {
        transactions.removeIf(earlier -> earlier.locks().hasEnded());
        transactions.add(transaction);
        for (TransactionalCall call = this; call != null; call = call.stream ? call.enclosing : null) {
            call.joinable.removeIf(TransactionLocks::hasEnded);
            call.joinable.addFirst(transaction.locks());
        }
        if (ended) {
            transaction.onCallEnded(true);
        }
    }

    /** Returns those of this call and the enclosing ones, innermost first. */
    List<TransactionLocks> findTransactions() {
        List<TransactionLocks> found = new ArrayList<>();
        for (TransactionalCall call = this; call != null; call = call.enclosing) {
            found.addAll(call.joinable);
        }
        return found;
    }

    void onEnd(boolean cancelled) {
        ended = true;
        transactions.forEach(transaction -> transaction.onCallEnded(cancelled));
    }
}
