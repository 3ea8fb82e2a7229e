/**
 * The interface to a server that keeps locks, {@link io.redislock.reactor.internal.store.LockStore}: each call sends
 * one command and gets one reply, or a {@code StoreFailure}, which says whether the command timed out and whether it
 * may have run. Waiting, holding and releasing are decided above it, once for every store.
 */
@NullMarked
package io.redislock.reactor.internal.store;

import org.jspecify.annotations.NullMarked;
