package io.redislock.spring.boot.internal.transaction.kept;

import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.kept.TransactionFinder.Owners;
import io.redislock.reactor.internal.work.CommitRule;
import io.redislock.spring.boot.internal.transaction.context.TransactionState;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Ends the {@link LeaseOwner} of a reactive transaction. It runs before the other {@code afterCommit} callbacks,
 * because they may lock the same key.
 *
 * <p>Spring's report of the end is not reliable:
 * <ul>
 * <li>A rollback may hang. The locks are released after a moment all the same, and nothing can commit afterwards.
 * <li>There is no report if the transaction is cancelled while it is suspended, or a callback before its commit fails
 *     with a checked exception. A timer therefore looks whether R2DBC's manager has let go of the connection.
 * <li>When a suspended transaction rolls back, Spring invokes the callbacks of the inner one, which may be committing.
 *     That rollback can also fail before it releases the connection, so a cancel of the outermost transaction's body
 *     counts as the end too.
 * </ul>
 */
public final class ReactiveTransactionLocks implements TransactionSynchronization, PriorityOrdered {

    /**
     * The locks of a context's transactions, innermost first, because Spring hides the callbacks of a suspended one.
     * The list is stored as a transaction resource, so that it is carried along when the {@code TransactionContext} is
     * copied.
     */
    private record Opened(List<ReactiveTransactionLocks> transactions) {
    }

    final CommitCheck check = new CommitCheck(Mono.defer(this::failIfLost));

    private final LeaseOwner owner;
    private final Disposable.Composite timers = Disposables.composite();
    private final AtomicInteger completionsBegun = new AtomicInteger();
    private volatile boolean committing;

    private ReactiveTransactionLocks(Collection<Object> resources) {
        owner = Resources.newOwner(resources);
        BooleanSupplier isOver = Resources.newEndCheck(resources);
        endAfter(Resources.moment().repeat().any(tick -> isOver.getAsBoolean()));
    }

    public static boolean keepsLease(ContextView context) {
        TransactionContext transaction = context.getOrDefault(TransactionContext.class, null);
        return transaction != null && mayKeepLocks(transaction)
                && openIn(transaction).stream().anyMatch(open -> open.owner.keepsLease());
    }

    public static Owners find(ContextView context, String key) {
        TransactionContext transaction = context.getOrDefault(TransactionContext.class, null);
        if (transaction == null) {
            return Owners.NONE;
        }
        LeaseOwner keeping = SuspendingMethodMarker.appliesTo(context) ? null : findKeeping(context);
        if (keeping != null) {
            BlockingTransactionLocks.refuseSnapshot(transaction.getCurrentTransactionIsolationLevel(), key);
        }
        List<LeaseOwner> owners = new ArrayList<>(1);
        if (keeping != null) {
            owners.add(keeping);
        }
        for (ReactiveTransactionLocks open : openIn(transaction)) {
            if (open.owner != keeping) {
                owners.add(open.owner);
            }
        }
        return new Owners(owners, keeping != null, true);
    }

    public static @Nullable LeaseOwner findKeeping(ContextView context) {
        TransactionContext transaction = context.getOrDefault(TransactionContext.class, null);
        Set<TransactionSynchronization> callbacks = transaction == null ? null : transaction.getSynchronizations();
        if (transaction == null || callbacks == null || !transaction.isActualTransactionActive()
                || transaction.isCurrentTransactionReadOnly()) {
            return null;
        }
        synchronized (callbacks) { // parallel branches share the set
            ReactiveTransactionLocks found = findIn(callbacks);
            if (found == null) {
                found = new ReactiveTransactionLocks(TransactionState.of(transaction).resources().values());
                callbacks.add(found);
                callbacks.add(found.check);
                List<ReactiveTransactionLocks> open = openIn(transaction);
                open.add(0, found);
                transaction.getResources().put(Opened.class, new Opened(open));
            }
            return found.owner;
        }
    }

    static @Nullable ReactiveTransactionLocks findIn(Set<TransactionSynchronization> callbacks) {
        return TransactionState.findCallback(callbacks, ReactiveTransactionLocks.class);
    }

    static boolean mayKeepLocks(TransactionContext transaction) {
        return transaction.getResources().containsKey(Opened.class);
    }

    static void abandon(TransactionContext transaction) {
        openIn(transaction).forEach(ReactiveTransactionLocks::endSoonUnlessCommitting);
    }

    /** Returns a new list. */
    private static List<ReactiveTransactionLocks> openIn(TransactionContext transaction) {
        List<ReactiveTransactionLocks> open = new ArrayList<>(
                transaction.getResources().get(Opened.class) instanceof Opened all ? all.transactions : List.of());
        open.removeIf(one -> one.owner.hasEnded());
        return open;
    }

    private void endAfter(Mono<?> signal) {
        timers.add(signal.flatMap(due -> afterCommit()).subscribe());
    }

    private void endSoonUnlessCommitting() {
        if (!committing) {
            endAfter(Resources.moment().filter(tick -> !committing));
        }
    }

    private Mono<Void> failIfLost() {
        return owner.hasEnded() ? Mono.error(Resources.endedEarly()) : CommitRule.failIfVetoed(owner.locks());
    }

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        committing = true;
        return Mono.empty();
    }

    @Override
    public Mono<Void> beforeCompletion() {
        completionsBegun.incrementAndGet();
        endSoonUnlessCommitting();
        return Mono.empty();
    }

    @Override
    public Mono<Void> afterCommit() {
        return Mono.defer(owner::end).onErrorComplete().doOnTerminate(timers::dispose);
    }

    /**
     * Usually releases the locks at once. A second completion during the commit is a suspended transaction's rollback.
     * Spring will then not report the end of this commit, so the locks are released after a delay.
     */
    @Override
    public Mono<Void> afterCompletion(int status) {
        return committing && status != STATUS_COMMITTED && completionsBegun.get() > 1
                ? Mono.fromRunnable(() -> endAfter(Resources.moment())) : afterCommit();
    }
}
