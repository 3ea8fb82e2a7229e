package io.redislock.spring.boot;

import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.work.WorkScope;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.transaction.reactive.TransactionContext;
import reactor.util.context.ContextView;

/** Warns of locks that are acquired inside a transaction, once for each transactional method and lock name. */
final class EnclosingTransactions {

    private static final Log LOG = LogFactory.getLog(ReactiveRedisLocks.class);

    /** Bounds memory and the log in an application that generates names. */
    private static final int MAX_WARNINGS = 1000;

    private final Set<List<String>> reported = ConcurrentHashMap.newKeySet();
    private final String keyPrefix;

    EnclosingTransactions(String keyPrefix) {
        this.keyPrefix = keyPrefix;
    }

    void warnIfInside(ContextView context, String key, LockOptions options) {
        TransactionContext transaction = context.getOrDefault(TransactionContext.class, null);
        if (transaction == null || !transaction.isActualTransactionActive() || joins(context, key, options)) {
            return;
        }
        String place = Objects.requireNonNullElse(transaction.getCurrentTransactionName(), "a TransactionalOperator");
        if (reported.size() < MAX_WARNINGS && reported.add(List.of(place, options.name()))) {
            LOG.warn("The lock " + WireText.shown(key) + " is acquired inside the transaction of " + place
                    + ", which commits after the lock is released, so the next holder may read stale data. "
                    + "Acquire the lock first and begin the transaction inside it.");
        }
    }

    /** A call that joins a lease does not release it, so only the place of the outer call matters. */
    private boolean joins(ContextView context, String key, LockOptions options) {
        WorkScope enclosing = options.isReentrant() ? WorkScope.around(context) : null;
        return enclosing != null && !enclosing.grantsOf(LockKey.of(keyPrefix, key)).isEmpty();
    }
}
