/**
 * Makes a transaction the owner of the locks that are acquired inside it, through {@link ReactiveTransactionLocks} and
 * {@link BlockingTransactionLocks}. A transaction must not commit after losing one of those locks, or a lock around it.
 * {@link CommitCheck} enforces that for reactive transactions, and {@link LostLockCommitVeto} for blocking ones.
 */
@NullMarked
package io.redislock.spring.boot.internal.transaction.kept;

import org.jspecify.annotations.NullMarked;
