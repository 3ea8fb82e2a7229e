/**
 * Operations that are built on top of single acquisitions. Nothing in this package sends a command itself. The four
 * operations are independent, so start with the class of the one that interests you.
 *
 * <p><b>Several keys and leader election.</b> {@code MultiKeyAcquisition} acquires several keys, all or none, and emits
 * them as one {@code CompositeLock}. {@code LeaderElection} acquires one key for term after term. Both acquire through
 * the public API, so decorators see their calls. They hear from the engine, which is the implementation of the locks
 * behind any decorators, only through the {@code CallContext} in the Reactor context.
 *
 * <p><b>Reentrant calls.</b> A reentrant call joins the lease of the enclosing work through
 * {@code ReentrantJoinAndDeadlockCheck}, before it would become a waiter, and sends nothing to Redis.
 * {@code ReentrantHolders}, in the {@code holding} package, lists the calls that use a lease, and the last of them to
 * end releases it.
 *
 * <p><b>{@code RedisLock.usingWhen}.</b> This call takes the same steps as {@code withLock}, but with the user's
 * operators between the engine and the work. Because those operators can drop a lock, the engine reports each grant to
 * the call's {@code UsingWhenLocksToRelease}; read that class first. The {@code WorkSubscriber} sees one
 * {@code LockProtectingWork} in either case: a single handle for {@code withLock}, or a {@code UsingWhenLockLossGuard}
 * with all the locks that were granted.
 */
@NullMarked
package io.redislock.reactor.internal.composed;

import org.jspecify.annotations.NullMarked;
