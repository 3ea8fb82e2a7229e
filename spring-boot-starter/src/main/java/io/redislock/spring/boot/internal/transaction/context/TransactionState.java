package io.redislock.spring.boot.internal.transaction.context;

import java.util.ConcurrentModificationException;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;

/**
 * What a {@code TransactionContext} held at one moment.
 *
 * @param callbacks Spring's own set rather than a copy, so its identity stands for the transaction
 */
public record TransactionState(Map<Object, Object> resources, @Nullable Set<TransactionSynchronization> callbacks,
        boolean actual, @Nullable String name, boolean readOnly, @Nullable Integer isolation) {

    static final TransactionState EMPTY = new TransactionState(Map.of(), null, false, null, false, null);

    /** The keys under which a context's resources name the loan in which it has that role. They are never copied. */
    enum Role { LENDER, BORROWER }

    public static TransactionState of(TransactionContext context) {
        Map<Object, Object> resources = readUnguarded(() -> new HashMap<>(context.getResources()));
        resources.keySet().removeIf(Role.class::isInstance);
        return new TransactionState(resources, context.getSynchronizations(), context.isActualTransactionActive(),
                context.getCurrentTransactionName(), context.isCurrentTransactionReadOnly(),
                context.getCurrentTransactionIsolationLevel());
    }

    /** A parallel branch may bind a resource or add a callback at any time, and Spring guards neither collection. */
    static <T> T readUnguarded(Supplier<T> iteration) {
        while (true) {
            try {
                return iteration.get();
            } catch (ConcurrentModificationException changed) {
                // Read it again.
            }
        }
    }

    public static <T> @Nullable T findCallback(@Nullable Set<TransactionSynchronization> callbacks, Class<T> type) {
        return callbacks == null ? null : readUnguarded(() -> {
            for (TransactionSynchronization callback : callbacks) {
                if (type.isInstance(callback)) {
                    return Optional.of(type.cast(callback));
                }
            }
            return Optional.<T>empty();
        }).orElse(null);
    }

    TransactionState withCallbacks(Set<TransactionSynchronization> others) {
        return new TransactionState(resources, others, actual, name, readOnly, isolation);
    }

    /** Puts the context into this state, but keeps any resource that it has bound since it was in the earlier one. */
    void replace(TransactionState earlier, TransactionContext context) {
        replaceResources(earlier, context);
        context.setSynchronizations(callbacks);
        context.setActualTransactionActive(actual);
        context.setCurrentTransactionName(name);
        context.setCurrentTransactionReadOnly(readOnly);
        context.setCurrentTransactionIsolationLevel(isolation);
    }

    void replaceResources(TransactionState earlier, TransactionContext context) {
        resources.forEach((key, resource) -> {
            if (resource != earlier.resources.get(key)) {
                context.getResources().put(key, resource);
            }
        });
        earlier.resources.forEach((key, resource) -> {
            if (!resources.containsKey(key)) {
                context.getResources().remove(key, resource);
            }
        });
    }
}
