package io.redislock.reactor.internal.composed;

import java.util.List;

import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

/** Tells the engine which transactions enclose a call. */
@FunctionalInterface
public interface TransactionFinder {

    /**
     * The transactions around one call.
     *
     * @param keeping the one that is to keep the lock, if any
     * @param others those whose locks the call may only join, innermost first
     */
    record Enclosing(@Nullable TransactionLocks keeping, List<TransactionLocks> others) {
    }

    /**
     * Call this on the subscribing thread, to which a transaction may be bound.
     *
     * @throws IllegalStateException if no lock may be acquired in the transaction
     */
    @Nullable Enclosing find(ContextView context, String key);
}
