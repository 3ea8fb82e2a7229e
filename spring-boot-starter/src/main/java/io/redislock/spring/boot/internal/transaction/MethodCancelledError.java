package io.redislock.spring.boot.internal.transaction;

import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.publisher.Mono;

/**
 * Stands for the cancel of a body. It is an {@code Error} so that {@code noRollbackFor} rules for exceptions do not
 * match it. It never reaches the caller.
 */
final class MethodCancelledError extends Error {

    private static final long serialVersionUID = 1L;

    MethodCancelledError() {
        super("The transactional method was cancelled", null, false, false);
    }

    /**
     * With {@code noRollbackFor = Throwable.class}, Spring commits even after an error, and would save a cancelled
     * body's partial writes. This callback makes that commit fail.
     */
    static final class CommitVeto implements TransactionSynchronization {

        @Override
        public Mono<Void> beforeCommit(boolean readOnly) {
            return Mono.error(new MethodCancelledError());
        }
    }
}
