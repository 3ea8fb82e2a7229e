/**
 * Sheds load when calls arrive faster than Redis answers them. Read {@code AdmissionControl} first, which limits the
 * pending calls of this process, and then {@code InFlightLimiter}, which limits the commands in flight to one server.
 * Renewals and releases bypass both limits. The subpackage {@code heap} tells whether the heap is nearly full.
 *
 * <p>A command in flight occupies a <i>slot</i> of its limiter. A <i>queued</i> command waits in this process for a
 * slot.
 *
 * <p>Time in the queue counts against a command's timeout only while the server <i>stalls</i>. A stall means that Redis
 * has answered none of the limiter's commands for at least 50 ms, although replies were due and the event loop
 * was free to read them ({@code ServerStallClock}).
 */
@NullMarked
package io.redislock.reactor.internal.overload;

import org.jspecify.annotations.NullMarked;
