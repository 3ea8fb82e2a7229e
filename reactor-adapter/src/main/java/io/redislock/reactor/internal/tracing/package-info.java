/**
 * Keeps each call in its own trace under a tracing agent.
 *
 * <p>Two other measures complete {@code CallerTracingContext}. No task of the library's timers and pools inherits a
 * trace ({@code OnDemandThreadScheduler}). And every public publisher passes through Reactor's assembly hooks
 * ({@code AssemblyHookApplyingMono}), so that an agent restores the subscriber's own trace for each signal.
 */
@NullMarked
package io.redislock.reactor.internal.tracing;

import org.jspecify.annotations.NullMarked;
