package io.redislock.spring.boot.internal.transaction;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.flight.SingleFlight;
import java.util.function.UnaryOperator;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/** What the starter's locks do about their caller's transaction, whether they are on Redis or in memory. */
public final class TransactionHooks {

    private final LockInsideTransactionWarnings warnings;

    public TransactionHooks(String keyPrefix) {
        this.warnings = new LockInsideTransactionWarnings(keyPrefix);
    }

    /** Call this for each subscription, on the subscribing thread. */
    public void beforeAcquisition(ContextView context, String key, LockOptions options) {
        warnings.warnIfInsideTransaction(context, key, options);
        if (options.isFinishOnCancel()) {
            EnclosingTransactions.trackUpcomingWork(context);
        }
    }

    /** @param call makes the {@code singleFlight} of one subscription from the lookup that it is given */
    public <T> Mono<T> aroundSingleFlight(String key, Mono<T> lookup, UnaryOperator<Mono<T>> call) {
        return SingleFlight.putDecoratorHooksInContext(
                Mono.deferContextual(context ->
                        call.apply(warnings.warnOnCacheMissInsideTransaction(context, key, lookup))),
                acquisition -> acquisition, LockInsideTransactionWarnings::withoutCallerTransaction);
    }
}
