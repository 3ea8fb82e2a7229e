/**
 * The queue in which processes wait for a contended key. It decides who tries next, never who holds the lock.
 * {@code QueueNode} is the protocol, and {@code Turn} the policy. Neither knows the callers within a process.
 */
@NullMarked
package io.redislock.reactor.internal.queue;

import org.jspecify.annotations.NullMarked;
