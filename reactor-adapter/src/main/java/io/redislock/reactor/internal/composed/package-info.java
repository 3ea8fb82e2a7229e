/**
 * Operations that are built on top of single acquisitions. Nothing in this package sends a command itself.
 *
 * <p><b>Several keys and leader election.</b> {@code MultiKeyAcquisition} and {@code LeaderElection} acquire through
 * the public API, so decorators see their calls. They hear from the engine only through the {@code CallContext} in the
 * Reactor context.
 *
 * <p><b>Reentrant calls.</b> A reentrant call joins the lease of the enclosing work through
 * {@code ReentrantJoinAndDeadlockCheck}, before it would become a waiter. {@code ReentrantHolders}, in the
 * {@code holding} package, lists the calls that use a lease, and the last of them to end releases it.
 */
@NullMarked
package io.redislock.reactor.internal.composed;

import org.jspecify.annotations.NullMarked;
