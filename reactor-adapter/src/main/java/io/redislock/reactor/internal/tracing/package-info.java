/**
 * Keeps each call in its own trace under a tracing agent.
 *
 * <p>Two other measures complete {@code CallerTracingContext}. No task of the library's timers and pools inherits a
 * trace ({@code OnDemandThreadScheduler}). And every public publisher passes through Reactor's assembly hooks
 * ({@code AssemblyHookApplyingMono}), so that an agent restores the subscriber's own trace for each signal.
 *
 * <p>Commands that belong to no call, such as those of the queue between processes, have no parent. A command that is
 * sent for several readers or permit holders at once appears in only one of their traces. Listeners may run without a
 * trace.
 *
 * <p>An application that installs both an assembly hook and a schedule hook in Reactor looks like an agent, so its
 * schedule hook also runs around a call's commands and signals.
 */
@NullMarked
package io.redislock.reactor.internal.tracing;

import org.jspecify.annotations.NullMarked;
