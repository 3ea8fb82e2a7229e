/**
 * Runs work under a {@link io.redislock.reactor.RedisLock}, and tracks when it has ended. This package knows nothing of
 * how a lock is acquired or held.
 *
 * <p>A <i>blocking function</i> is work that occupies a thread, as in {@code withLockCallable}. A <i>nested</i> call is
 * one that work makes, and the locks of that work are its <i>outer</i> or <i>enclosing</i> locks. An <i>activity</i> is
 * a blocking function, a coroutine or a transaction under a lock. Unlike an ordinary publisher, an activity reports its
 * end even after a cancel.
 */
@NullMarked
package io.redislock.reactor.internal.work;

import org.jspecify.annotations.NullMarked;
