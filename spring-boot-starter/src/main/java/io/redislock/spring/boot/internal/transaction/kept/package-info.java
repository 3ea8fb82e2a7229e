/**
 * Makes a transaction the owner of the locks that are acquired inside it, through {@link ReactiveTransactionLocks} and
 * {@link BlockingTransactionLocks}. {@link CommitCheck} and {@link LostLockCommitVeto} decide whether each kind may
 * commit, by those locks and the ones around it.
 */
@NullMarked
package io.redislock.spring.boot.internal.transaction.kept;

import org.jspecify.annotations.NullMarked;
