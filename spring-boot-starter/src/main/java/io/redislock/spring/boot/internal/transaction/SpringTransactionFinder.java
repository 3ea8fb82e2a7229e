package io.redislock.spring.boot.internal.transaction;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.composed.TransactionFinder;
import io.redislock.reactor.internal.composed.TransactionLocks;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.TransactionDefinition;
import reactor.util.context.ContextView;

/** Finds the caller's reactive or blocking transactions. */
public final class SpringTransactionFinder implements TransactionFinder {

    private SpringTransactionFinder() {
    }

    public static void install() {
        TransactionLocks.setFinder(new SpringTransactionFinder());
    }

    @Override
    public @Nullable Enclosing find(ContextView context, String key) {
        Enclosing reactive = ReactiveTransactionLocks.find(context, key);
        return reactive != null || LockInsideTransactionWarnings.isDetachedWork(context) ? reactive
                : BlockingTransactionLocks.find(context, key);
    }

    /** {@code SERIALIZABLE} has a snapshot too, but fails a transaction that has missed a write. */
    static void refuseSnapshot(@Nullable Integer isolation, String key) {
        if (isolation != null && isolation == TransactionDefinition.ISOLATION_REPEATABLE_READ) {
            throw new IllegalStateException("The lock " + WireText.shown(key) + " cannot be acquired inside a "
                    + "REPEATABLE_READ transaction, which may not see what the previous holder has written. Acquire "
                    + "the lock first, and begin the transaction inside it");
        }
    }
}
