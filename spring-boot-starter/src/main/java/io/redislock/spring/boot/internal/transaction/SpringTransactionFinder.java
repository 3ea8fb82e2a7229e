package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.composed.TransactionFinder;
import io.redislock.reactor.internal.composed.TransactionLocks;
import org.jspecify.annotations.Nullable;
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
}
