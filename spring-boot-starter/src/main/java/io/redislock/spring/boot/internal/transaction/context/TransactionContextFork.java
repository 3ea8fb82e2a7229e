package io.redislock.spring.boot.internal.transaction.context;

import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionContextManager;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Gives a nested transactional call a copy of its caller's {@code TransactionContext}.
 *
 * <p>Spring suspends a transaction, as for {@code REQUIRES_NEW}, by changing the context that all calls share, and
 * restores it when the inner transaction has ended. But the caller may go on before that, as in the fallback of a
 * timeout, while the inner transaction waits for its work to stop. The caller's statements would then run on the inner
 * connection, and be rolled back with it. So Spring suspends only the copy. {@link TransactionLoan} hides the
 * copy from the consumer of a stream.
 */
public final class TransactionContextFork {

    /** Spring's keys in the Reactor context. One is not public, so this lets Spring add them to an empty context. */
    public static final List<Object> SPRING_KEYS = newSpringEntries().stream().map(Map.Entry::getKey).toList();

    private final Context callerEntries;
    private final TransactionContext original;
    private final TransactionState copied;
    private final TransactionLoan loan;
    private final Context copyEntries = newSpringEntries();
    private final TransactionContext copy = copyEntries.get(TransactionContext.class);

    private TransactionContextFork(Context callerEntries, TransactionContext original) {
        this.callerEntries = callerEntries;
        this.original = original;
        this.copied = TransactionLoan.stateOfBorrower(original);
        this.loan = new TransactionLoan(copy, original);
        copied.replace(TransactionState.EMPTY, copy);
    }

    /** Returns {@code null} if the caller has nothing that Spring could suspend. */
    public static @Nullable TransactionContextFork of(ContextView caller) {
        Context entries = Context.empty();
        for (Object key : SPRING_KEYS) {
            if (!caller.hasKey(key)) {
                return null;
            }
            entries = entries.put(key, caller.get(key));
        }
        entries = TransactionContextManager.getOrCreateContext().apply(entries);
        TransactionContext original = entries.get(TransactionContext.class);
        TransactionLoan.reconcile(original);
        return original.getSynchronizations() == null && !HiddenConnections.existIn(original) ? null
                : new TransactionContextFork(entries, original);
    }

    private static Context newSpringEntries() {
        return TransactionContextManager.getOrCreateContextHolder()
                .andThen(TransactionContextManager.getOrCreateContext()).apply(Context.empty());
    }

    public Context contextForAdvice(Context caller) {
        return caller.putAll(copyEntries.readOnly());
    }

    /** A body that has joined its caller gets the original back, because the resources that it binds outlive it. */
    public Context contextForBody(Context advice) {
        if (copy.getSynchronizations() == copied.callbacks()) {
            return advice.putAll(callerEntries.readOnly());
        }
        // A ReactiveResourceSynchronization suspends its resource in the context in which it was created.
        TransactionLoan.reconcile(original);
        copied.resources().forEach((key, resource) -> {
            if (!original.getResources().containsKey(key)) {
                copy.getResources().remove(key, resource);
            }
        });
        return advice;
    }

    /** Returns those that were copied. The caller's may have changed since, as a loan began or ended. */
    public @Nullable Set<TransactionSynchronization> callbacks() {
        return copied.callbacks();
    }

    public TransactionLoan loan() {
        return loan;
    }

    /** Spring resumes the caller's transaction in the copy, where a job with that context would find it forever. */
    public void clearCopy() {
        loan.end();
        copy.clear();
        copy.getResources().clear();
    }
}
