/**
 * The phases of closing, and what each waits for. Start with {@link ShutdownPhaseTracker}. {@link Drain} computes the
 * time limits. A {@link DrainHold} and {@link AwaitedUsingWhens} let the drain admit calls whose context shows no
 * running work.
 *
 * <p>This package knows no lease or waiter. {@code LocksCloser}, beside the API, ends those as each phase begins.
 */
@NullMarked
package io.redislock.reactor.internal.closing;

import org.jspecify.annotations.NullMarked;
