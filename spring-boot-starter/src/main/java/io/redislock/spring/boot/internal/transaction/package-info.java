/**
 * Makes sure that a reactive transaction has ended before the lock around it is released. Read
 * {@link GuardedTransaction} first. {@link TransactionAdvisors} and {@link LockHoldingTransactionInterceptor} put it
 * around Spring's transaction advice, and {@link LockHoldingTransactionalOperator} around an operator. For the opposite
 * nesting, see the package {@code kept}.
 *
 * <p>A cancelled or failed body has <i>stopped</i> once {@code subscribe()} on its publisher has returned, and its
 * coroutines and finishing work have ended. The return matters because its synchronous code runs inside that call. A
 * <i>blocking</i> transaction is bound to a thread, as with JDBC or JPA.
 *
 * <p>{@code GuardedTransaction}, {@code SuspendingMethodMarker} and {@code LockInsideTransactionWarnings} are also
 * keys in the Reactor context, which only the starter reads.
 */
@NullMarked
package io.redislock.spring.boot.internal.transaction;

import org.jspecify.annotations.NullMarked;
