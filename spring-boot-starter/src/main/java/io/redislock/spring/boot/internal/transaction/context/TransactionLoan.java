package io.redislock.spring.boot.internal.transaction.context;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.work.WorkTracker;
import io.redislock.spring.boot.internal.transaction.context.TransactionState.Role;
import java.util.AbstractSet;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.springframework.core.Ordered;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionContextManager;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Lends the transaction that a nested call has begun to the consumer of that call's stream.
 *
 * <p><b>The problem.</b> In plain Spring, all calls share one {@code TransactionContext}, so the consumer of a stream
 * runs in the stream's transaction, and sees the rows that it has inserted. Under a lock, the stream runs on a copy
 * ({@link TransactionContextFork}). It cannot do without one, because after a cancel the caller goes on in its own
 * transaction while the stream is still stopping in another.
 *
 * <p><b>The design.</b> From the first element on, the caller's context (the <i>borrower</i>) shows the state of the
 * copy (the <i>lender</i>). It gets its own state back when the stream is cancelled, or its transaction has ended. A
 * {@code Mono} emits only after that, and so never lends. The two contexts share their callbacks, but Spring offers no
 * way to share their resources. {@link #reconcile} therefore passes on each side's changes at every element, around
 * every nested call, and before the transaction ends.
 *
 * <p><b>Several loans.</b> A stream that consumes another is both a borrower and a lender, so loans form a chain. A
 * loan may also <i>cover</i> an earlier one to the same borrower, and either may end first.
 */
public final class TransactionLoan {

    private final TransactionContext lender;
    private final TransactionContext borrower;
    /** The lender has other callbacks while a transaction that is nested in the stream has suspended these. */
    private volatile Set<TransactionSynchronization> streamCallbacks = Set.of();
    private volatile @Nullable WorkTracker streamBody;
    @GuardedBy("borrower")
    private TransactionState borrowersOwn = TransactionState.EMPTY;
    /** What the borrower was last given; {@code null} before the first element. */
    @GuardedBy("borrower")
    private @Nullable TransactionState lent;
    @GuardedBy("borrower")
    private @Nullable TransactionLoan covered;
    @GuardedBy("borrower")
    private boolean ended;
    /** Connections that Spring is about to bind in the borrower. It would fail if they were lent before that. */
    @GuardedBy("borrower")
    private final Map<Object, Object> beingBound = new HashMap<>();

    TransactionLoan(TransactionContext lender, TransactionContext borrower) {
        this.lender = lender;
        this.borrower = borrower;
    }

    /** Brings all contexts in the chain of this one up to date. */
    static void reconcile(TransactionContext context) {
        Deque<TransactionLoan> chain = new ArrayDeque<>(0);
        for (var loan = find(context, Role.LENDER); loan != null; loan = find(loan.borrower, Role.LENDER)) {
            chain.addFirst(loan);
        }
        for (var loan = find(context, Role.BORROWER); loan != null; loan = find(loan.lender, Role.BORROWER)) {
            chain.addLast(loan);
        }
        chain.forEach(TransactionLoan::exchangeChanges);
        chain.descendingIterator().forEachRemaining(TransactionLoan::exchangeChanges);
    }

    /** A consumer on another thread must not see half of a loan's beginning or end. */
    static TransactionState stateOfBorrower(TransactionContext context) {
        synchronized (context) {
            return TransactionState.of(context);
        }
    }

    /** Returns the callbacks of the transactions that a borrower of these goes on in, as its loans end. */
    public static List<Set<TransactionSynchronization>> findCallbacksBehind(
            @Nullable Set<TransactionSynchronization> callbacks) {
        List<Set<TransactionSynchronization>> found = new ArrayList<>();
        while (callbacks instanceof BorrowedCallbacks borrowed) {
            found.addAll(findCallbacksBehind(borrowed.shared));
            TransactionState own = borrowed.stateBeforeLoan();
            callbacks = own.callbacks();
            if (callbacks != null && own.actual()) {
                found.add(callbacks);
            }
        }
        return found;
    }

    private static @Nullable TransactionLoan find(TransactionContext context, Role role) {
        return (TransactionLoan) context.getResources().get(role);
    }

    /** Call this before the body runs, unless the call has joined its caller's transaction. */
    public void onBegun(WorkTracker body) {
        streamBody = body;
        streamCallbacks = Objects.requireNonNull(lender.getSynchronizations(), "begun");
        lender.getResources().put(Role.LENDER, this);
        watch(streamCallbacks);
    }

    public void onElement() {
        synchronized (borrower) {
            if (lent == null && !ended) {
                borrowersOwn = TransactionState.of(borrower);
                covered = (TransactionLoan) borrower.getResources().put(Role.BORROWER, this);
                lend(borrowersOwn);
            }
        }
        reconcile(lender);
    }

    /** Finishing work of the consumer must end in the transaction in which it began, so the loan then goes on. */
    public void onCancel() {
        if (!vetoCallersCommitIfConsumerIsFinishing()) {
            end();
        }
    }

    /**
     * The stream's rollback undoes what the caller writes during the loan, and a part of work that outlasts the loan.
     * The caller must not commit the rest.
     */
    private boolean vetoCallersCommitIfConsumerIsFinishing() {
        synchronized (borrower) {
            Set<TransactionSynchronization> callers = borrowersOwn.callbacks();
            WorkTracker body = streamBody;
            if (ended || lent == null || callers == null || body == null
                    || !(FinishingWorkSynchronization.hasWorkOutside(streamCallbacks, body)
                    || FinishingWorkSynchronization.hasWorkOutside(lent.callbacks(), body))) {
                return false;
            }
            callers.add(new CommitVeto(new IllegalStateException("This transaction cannot commit, because a stream "
                    + "with a transaction of its own was cancelled or has failed while the stream's consumer ran work "
                    + "with finishOnCancel. Collect the stream before that work")));
            return true;
        }
    }

    void end() {
        synchronized (borrower) {
            ended = true;
        }
        returnEndedLoans(borrower);
        reconcile(borrower);
    }

    private static void returnEndedLoans(TransactionContext context) {
        synchronized (context) {
            TransactionLoan top = find(context, Role.BORROWER);
            while (top != null && top.tryReturn()) {
                top = find(context, Role.BORROWER);
            }
        }
    }

    private boolean tryReturn() {
        synchronized (borrower) {
            if (!ended || !isCurrent()) {
                return false;
            }
            borrowersOwn.replace(TransactionState.of(borrower), borrower);
            if (covered == null) {
                borrower.getResources().remove(Role.BORROWER);
            } else {
                borrower.getResources().put(Role.BORROWER, covered);
            }
            return true;
        }
    }

    /** The result is false while the loan is covered, or the consumer has suspended it in the borrower itself. */
    @GuardedBy("borrower")
    private boolean isCurrent() {
        return lent != null && borrower.getSynchronizations() == lent.callbacks();
    }

    private void exchangeChanges() {
        synchronized (borrower) {
            TransactionState earlier = lent;
            if (earlier != null && !ended && isCurrent()) {
                TransactionState.of(borrower).replaceResources(earlier, lender);
                lend(earlier);
            }
        }
    }

    /** The lender has no callbacks for a moment as it passes from one transaction to another. */
    @GuardedBy("borrower")
    private void lend(TransactionState earlier) {
        TransactionState now = TransactionState.of(lender);
        beingBound.keySet().removeIf(borrower.getResources()::containsKey);
        beingBound.forEach(now.resources()::remove);
        lent = now.withCallbacks(watch(Objects.requireNonNullElse(now.callbacks(), streamCallbacks)).borrowed);
        lent.replace(earlier, borrower);
    }

    private Watcher watch(Set<TransactionSynchronization> callbacks) {
        return TransactionState.readUnguarded(() -> callbacks.stream().filter(Watcher.class::isInstance)
                .map(Watcher.class::cast).filter(watcher -> watcher.belongsTo(this)).findFirst()).orElseGet(() -> {
                    Watcher added = new Watcher(callbacks);
                    callbacks.add(added);
                    return added;
                });
    }

    /** The borrower's view of the lender's callbacks. */
    private final class BorrowedCallbacks extends AbstractSet<TransactionSynchronization> {

        private final Set<TransactionSynchronization> shared;

        BorrowedCallbacks(Set<TransactionSynchronization> shared) {
            this.shared = shared;
        }

        TransactionState stateBeforeLoan() {
            synchronized (borrower) {
                return borrowersOwn;
            }
        }

        /**
         * R2DBC adds a callback as it binds a connection to a database without a transaction. The stream may query that
         * database before its next element, and with a second connection, Spring would fail at the next suspension. So
         * the lender gets the connection too. The callback's {@code resume()} reveals it, and only binds it.
         */
        @Override
        public boolean add(TransactionSynchronization callback) {
            boolean added = shared.add(callback);
            if (added && callback.getClass().getName().startsWith("org.springframework.r2dbc.")) {
                callback.resume().then(TransactionContextManager.currentContext()).onErrorComplete()
                        .contextWrite(TransactionContextManager.createTransactionContext())
                        .subscribe(scratch -> scratch.getResources().forEach(this::bindInLender));
            }
            return added;
        }

        @Override
        public boolean remove(Object callback) {
            return shared.remove(callback);
        }

        private void bindInLender(Object factory, Object connection) {
            synchronized (borrower) {
                beingBound.put(factory, connection);
                lender.getResources().putIfAbsent(factory, connection);
            }
        }

        @Override
        public Iterator<TransactionSynchronization> iterator() {
            return shared.iterator();
        }

        @Override
        public int size() {
            return shared.size();
        }
    }

    /** Sees what Spring does with one lent transaction, through any context. */
    private final class Watcher implements TransactionSynchronization, Ordered {

        private final Set<TransactionSynchronization> callbacks;
        private final BorrowedCallbacks borrowed;

        Watcher(Set<TransactionSynchronization> callbacks) {
            this.callbacks = callbacks;
            this.borrowed = new BorrowedCallbacks(callbacks);
        }

        boolean belongsTo(TransactionLoan loan) {
            return loan == TransactionLoan.this;
        }

        /** The other callbacks expect to find their resources. */
        @Override
        public int getOrder() {
            return HIGHEST_PRECEDENCE;
        }

        @Override
        public Mono<Void> suspend() {
            return Mono.fromRunnable(() -> reconcile(lender));
        }

        /** Spring has just made a new set, which the other context would not share. */
        @Override
        public Mono<Void> resume() {
            return TransactionContextManager.currentContext().doOnNext(context -> {
                if (context == lender) {
                    lender.setSynchronizations(callbacks);
                    reconcile(lender);
                } else if (context == borrower) {
                    borrower.setSynchronizations(borrowed);
                    returnEndedLoans(borrower);
                    ignoreLentCallbacksIfReturned();
                }
            }).then();
        }

        /** Spring goes on to register the callbacks that it resumes, even if their transaction has ended meanwhile. */
        @SuppressWarnings("serial")
        private void ignoreLentCallbacksIfReturned() {
            Set<TransactionSynchronization> current = borrower.getSynchronizations();
            if (current != null && current != borrowed) {
                borrower.setSynchronizations(new LinkedHashSet<>(current) {
                    @Override
                    public boolean add(TransactionSynchronization callback) {
                        return !callbacks.contains(callback) && super.add(callback);
                    }
                });
            }
        }

        @Override
        public Mono<Void> beforeCommit(boolean readOnly) {
            return beforeEnd(callback -> callback.beforeCommit(readOnly));
        }

        @Override
        public Mono<Void> beforeCompletion() {
            return beforeEnd(TransactionSynchronization::beforeCompletion);
        }

        /**
         * A caller may end its own transaction during the loan, as after its cancel outside any lock. Spring has then
         * taken the lent callbacks for the caller's, so this one calls those.
         */
        private Mono<Void> beforeEnd(Function<TransactionSynchronization, Mono<Void>> phase) {
            return TransactionContextManager.currentContext().flatMap(context -> {
                if (context != borrower) {
                    reconcile(lender);
                    return Mono.empty();
                }
                Flux<Void> finishingWork = Flux.just(callbacks, callersCallbacks())
                        .mapNotNull(FinishingWorkSynchronization::find).concatMap(phase);
                return finishingWork.then(Mono.fromSupplier(() -> {
                    end();
                    return new TransactionSynchronizationManager(borrower).getSynchronizations();
                })).flatMapIterable(Function.identity()).concatMap(phase).then();
            });
        }

        private Set<TransactionSynchronization> callersCallbacks() {
            return Objects.requireNonNullElse(borrowed.stateBeforeLoan().callbacks(), Set.of());
        }

        /** Spring releases the connection next, but a {@code Flow} signals its end only after its buffered elements. */
        @Override
        public Mono<Void> afterCompletion(int status) {
            return callbacks != streamCallbacks ? Mono.empty() : Mono.fromRunnable(() -> {
                if (status != STATUS_COMMITTED) {
                    vetoCallersCommitIfConsumerIsFinishing();
                }
                end();
            });
        }
    }
}
