package io.redislock.reactor.internal.composed;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import java.time.Duration;
import java.util.List;
import java.util.function.Supplier;

import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * A call inside a transaction; see {@link TransactionLocks}. It takes a turn in each transaction that matters for its
 * key, from the innermost outwards, until it finds a lease to join. Its results must not be cancelled.
 *
 * @param ownLease acquires the key as usual, within what is left of the call's wait
 * @param onBusy called if the call has to wait for its turn
 */
public record AcquisitionInTransaction(Object issuer, LockKey key, LockOptions options, TimeSource time,
        ContextView context, Mono<? extends KeptKeyTurn.Lock> ownLease, Runnable onBusy) {

    public Mono<KeptKeyTurn.Lock> acquire(TransactionFinder.Enclosing transactions) {
        Supplier<Duration> wait = time.startCountdown(WaitBudget.totalWait(options));
        Mono<KeptKeyTurn.Lock> outside = Mono.defer(() -> joinAny(transactions.others(), wait));
        KeptKey own = transactions.keeping() == null ? null : transactions.keeping().findOrAdd(issuer, key);
        return own == null ? outside : inTurn(own, true, wait, outside);
    }

    private Mono<KeptKeyTurn.Lock> joinAny(List<TransactionLocks> transactions, Supplier<Duration> wait) {
        for (int index = 0; index < transactions.size(); index++) {
            KeptKey kept = transactions.get(index).find(issuer, key);
            if (kept != null && kept.lease() != null) {
                List<TransactionLocks> rest = transactions.subList(index + 1, transactions.size());
                return inTurn(kept, false, wait, Mono.defer(() -> joinAny(rest, wait)));
            }
        }
        return Mono.from(ownLease);
    }

    private Mono<KeptKeyTurn.Lock> inTurn(KeptKey kept, boolean keeps, Supplier<Duration> wait,
            Mono<KeptKeyTurn.Lock> otherwise) {
        Duration left = wait.get();
        KeptKeyTurn turn = new KeptKeyTurn(kept, keeps, options, time);
        return kept.awaitTurn(options.isReadLock(), left.isNegative() ? Duration.ZERO : left, time, onBusy)
                .flatMap(admitted -> admitted
                        ? Mono.defer(() -> joinOr(kept, otherwise))
                                .switchIfEmpty(Mono.fromRunnable(turn::leave)).doOnError(failure -> turn.leave())
                        // The final attempt reports the busy key. If it succeeds, no other call can be running.
                        : ownLease.doOnNext(lock -> kept.enter(options.isReadLock())))
                .doOnNext(lock -> lock.addTurn(turn));
    }

    private Mono<KeptKeyTurn.Lock> joinOr(KeptKey kept, Mono<KeptKeyTurn.Lock> otherwise) {
        UndecoratedGrantedLock lease = kept.lease();
        if (lease == null) {
            return otherwise;
        }
        if (lease.options().isReadLock() && !options.isReadLock() && lease.loss().isEmpty()) {
            // A read lock cannot be upgraded, and has protected no write.
            return kept.giveUpLease().thenReturn(true).flatMap(released -> otherwise);
        }
        UndecoratedGrantedLock joined =
                new ReentrantJoinAndDeadlockCheck(issuer, key, options).joinLeaseOfTransaction(lease, context);
        return joined == null ? otherwise : Mono.just((KeptKeyTurn.Lock) joined);
    }
}
