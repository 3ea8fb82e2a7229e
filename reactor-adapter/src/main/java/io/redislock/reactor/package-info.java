/**
 * The API, {@link io.redislock.reactor.ReactiveRedisLocks} and {@link io.redislock.reactor.RedisLock}, and its
 * thin implementation.
 *
 * <p>An acquisition makes a {@code Waiter}, which runs inside a {@code MonoDiscardOnCancel} and joins the
 * {@code LockEntry} of its key. The entry sends an {@code Attempt}. If that succeeds, the entry makes a
 * {@code HeldLease}, which the user holds as a {@code LockHandle}. A {@code HolderRelease} ends it.
 *
 * <p>Locks run on any {@link io.redislock.reactor.internal.store.LockStore}. Only connecting and fenced writes know
 * Lettuce. The extensions for Kotlin coroutines are in this package too, in files that no Java refers to.
 */
@NullMarked
package io.redislock.reactor;

import org.jspecify.annotations.NullMarked;
