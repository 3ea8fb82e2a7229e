/**
 * Runs work under a {@link io.redislock.reactor.RedisLock}, and tracks when it has ended. This package knows nothing of
 * how a lock is acquired or held.
 *
 * <p>The <i>outer</i> or <i>enclosing</i> locks of a nested call are those of the work that makes it. An
 * <i>activity</i> is a blocking function, a coroutine or a transaction under a lock. Unlike an ordinary publisher, an
 * activity reports its end even after a cancel.
 */
@NullMarked
package io.redislock.reactor.internal.work;

import org.jspecify.annotations.NullMarked;
