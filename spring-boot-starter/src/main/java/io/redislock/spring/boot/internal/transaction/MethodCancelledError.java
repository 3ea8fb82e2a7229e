package io.redislock.spring.boot.internal.transaction;

/**
 * Stands for the cancel of a body. It is an {@code Error} so that {@code noRollbackFor} rules for exceptions do not
 * match it. It never reaches the caller.
 */
final class MethodCancelledError extends Error {

    private static final long serialVersionUID = 1L;

    MethodCancelledError() {
        super("The transactional method was cancelled", null, false, false);
    }
}
