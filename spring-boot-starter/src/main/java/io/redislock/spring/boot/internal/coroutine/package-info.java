/**
 * Detects when a Kotlin coroutine has really ended, even after a cancel. Read {@link CoroutineEndWatcher} first.
 * {@link SubscribedCoroutines} finds the job behind a {@code TransactionalOperator}. {@link LockedCoroutineRun}
 * ties a {@code @Locked} function to the coroutine that called it.
 *
 * <p>Kotlin is an optional dependency, so the classes that use it are loaded only for functions that suspend or return
 * a {@code Flow}. A flow is typed as {@code Object} where the calling class must load without Kotlin.
 */
@NullMarked
package io.redislock.spring.boot.internal.coroutine;

import org.jspecify.annotations.NullMarked;
