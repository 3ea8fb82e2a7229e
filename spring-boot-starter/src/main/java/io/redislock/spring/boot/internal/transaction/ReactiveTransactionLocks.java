package io.redislock.spring.boot.internal.transaction;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;

import io.redislock.reactor.internal.composed.TransactionFinder.Enclosing;
import io.redislock.reactor.internal.composed.TransactionLocks;
import io.redislock.reactor.internal.time.TimeSource;
import org.jspecify.annotations.Nullable;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Releases the {@link TransactionLocks} of a reactive transaction at its end. It comes first among the callbacks,
 * because a listener after the commit may lock the same key.
 *
 * <p>A rollback may hang, and Spring may skip this callback (see {@link TransactionalCall}). The locks are then
 * released after a moment all the same, and the transaction can no longer commit. Spring also calls it too early: the
 * rollback of a suspended transaction takes the callbacks of the inner one, which may be committing.
 */
final class ReactiveTransactionLocks implements TransactionSynchronization, PriorityOrdered {

    private enum State { OPEN, COMMITTING, ABANDONED }

    private final TransactionLocks locks = new TransactionLocks();
    private final AtomicReference<State> state = new AtomicReference<>(State.OPEN);
    private final Disposable.Composite timers = Disposables.composite();
    private volatile boolean callEnded;

    private ReactiveTransactionLocks() {
    }

    static @Nullable Enclosing find(ContextView context, String key) {
        TransactionContext transaction = context.getOrDefault(TransactionContext.class, null);
        if (transaction == null) {
            return null;
        }
        TransactionalCall call = TransactionalCall.findOwner(context);
        List<TransactionLocks> others = call == null ? new ArrayList<>() : call.findTransactions();
        Set<TransactionSynchronization> callbacks = transaction.getSynchronizations();
        if (call == null || callbacks == null || !writes(transaction, context) || !isEndSeen(context)) {
            ReactiveTransactionLocks current = callbacks == null ? null : findIn(callbacks);
            if (current != null) {
                others.add(0, current.locks);
            }
            return others.isEmpty() ? null : new Enclosing(null, others.stream().distinct().toList());
        }
        SnapshotIsolation.refuse(transaction.getCurrentTransactionIsolationLevel(), key);
        TransactionLocks own = findOrAdd(callbacks, call).locks;
        return new Enclosing(own, others.stream().filter(other -> other != own).distinct().toList());
    }

    /** A cancelled call may still be committing, and its transaction goes on keeping locks if it has begun to. */
    static boolean isEndSeen(ContextView context) {
        TransactionalCall call = TransactionalCall.findOwner(context);
        Set<TransactionSynchronization> callbacks = context.get(TransactionContext.class).getSynchronizations();
        return call != null && (!call.hasEnded() || (callbacks != null && findIn(callbacks) != null));
    }

    /** Whether the work of the requested lock can write in the transaction. */
    static boolean writes(TransactionContext transaction, ContextView acquisition) {
        return transaction.isActualTransactionActive() && !transaction.isCurrentTransactionReadOnly()
                && !SuspendingMethodMarker.appliesTo(acquisition);
    }

    private static @Nullable ReactiveTransactionLocks findIn(Set<TransactionSynchronization> callbacks) {
        return (ReactiveTransactionLocks) TransactionState.readUnguarded(() ->
                callbacks.stream().filter(ReactiveTransactionLocks.class::isInstance).findFirst()).orElse(null);
    }

    private static ReactiveTransactionLocks findOrAdd(Set<TransactionSynchronization> callbacks,
            TransactionalCall call) {
        synchronized (callbacks) { // parallel branches share the set
            ReactiveTransactionLocks found = findIn(callbacks);
            if (found != null) {
                return found;
            }
            ReactiveTransactionLocks added = new ReactiveTransactionLocks();
            callbacks.add(added);
            callbacks.add(added.new LossCheck());
            call.add(added);
            return added;
        }
    }

    TransactionLocks locks() {
        return locks;
    }

    /** @param cancelled whether Spring may still be working on the transaction */
    void onCallEnded(boolean cancelled) {
        callEnded = true;
        releaseSoon(!cancelled);
    }

    private void releaseSoon(boolean evenIfCommitting) {
        if (!timers.isDisposed()) {
            Disposable timer = TimeSource.SYSTEM.delayThenLeaveTimerThread(TransactionEndDeadline.PROMPT_ROLLBACK)
                    .filter(tick -> state.compareAndSet(State.OPEN, State.ABANDONED) || evenIfCommitting)
                    .flatMap(tick -> locks.end()).subscribe();
            timers.add(timer);
        }
    }

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        state.compareAndSet(State.OPEN, State.COMMITTING);
        return Mono.empty();
    }

    @Override
    public Mono<Void> beforeCompletion() {
        if (state.get() == State.OPEN) {
            releaseSoon(false);
        }
        return Mono.empty();
    }

    @Override
    public Mono<Void> afterCompletion(int status) {
        if (status != STATUS_COMMITTED && callEnded && state.get() == State.COMMITTING) {
            releaseSoon(true);
            return Mono.empty();
        }
        timers.dispose();
        return locks.end();
    }

    /**
     * It has no order, so that it follows the callbacks that have one. Its error must not be a
     * {@code TransactionException}, after which Spring would skip the rollback.
     */
    private final class LossCheck implements TransactionSynchronization {

        @Override
        public Mono<Void> beforeCommit(boolean readOnly) {
            return Mono.defer(() -> state.get() == State.ABANDONED || locks.hasEnded()
                    ? Mono.error(new IllegalStateException("This transaction cannot commit, because its locks were "
                            + "released when the transactional call around it ended"))
                    : locks.findLoss().map(Mono::<Void>error).orElse(Mono.empty()));
        }
    }
}
