package io.redislock.spring.boot.internal.transaction;

import io.redislock.internal.protocol.WireText;
import org.jspecify.annotations.Nullable;
import org.springframework.transaction.TransactionDefinition;

/**
 * Refuses a lock inside a transaction whose snapshot may be older than the lock. {@code SERIALIZABLE} has a snapshot
 * too, but fails a transaction that has missed a write.
 */
final class SnapshotIsolation {

    private SnapshotIsolation() {
    }

    static void refuse(@Nullable Integer isolation, String key) {
        if (isolation != null && isolation == TransactionDefinition.ISOLATION_REPEATABLE_READ) {
            throw new IllegalStateException("The lock " + WireText.shown(key) + " cannot be acquired inside a "
                    + "REPEATABLE_READ transaction, which may not see what the previous holder has written. Acquire "
                    + "the lock first, and begin the transaction inside it");
        }
    }
}
