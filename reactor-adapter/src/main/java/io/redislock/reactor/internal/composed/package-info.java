/**
 * Operations that are built on top of single acquisitions. Nothing in this package sends a command itself. The
 * operations are independent.
 *
 * <p><b>Several keys and leader election.</b> {@code MultiKeyAcquisition} and {@code LeaderElection} acquire through
 * the public API, so decorators see their calls. They hear from the engine only through the {@code CallContext} in the
 * Reactor context.
 *
 * <p><b>Reentrant calls.</b> A reentrant call joins the lease of the enclosing work through
 * {@code ReentrantJoinAndDeadlockCheck}, before it would become a waiter. {@code ReentrantHolders}, in the
 * {@code holding} package, lists the calls that use a lease, and the last of them to end releases it.
 *
 * <p><b>Transactions.</b> A transaction keeps the locks that are acquired inside it by joining their leases in the same
 * way. Start with {@code TransactionLocks}.
 *
 * <p><b>{@code RedisLock.usingWhen}.</b> This call takes the same steps as {@code withLock}, but with the application's
 * operators between the engine and the work. Its <i>acquisition</i> is the application's {@code Mono}, which may
 * acquire several locks although it emits only one. Because those operators can drop a lock, the engine reports each
 * grant to the call's {@code UsingWhenLocksToRelease}; read that class first. Where {@code withLock} gives the
 * {@code WorkSubscriber} a single handle, {@code usingWhen} gives it a {@code UsingWhenLockLossGuard}.
 */
@NullMarked
package io.redislock.reactor.internal.composed;

import org.jspecify.annotations.NullMarked;
