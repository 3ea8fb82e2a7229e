/** A lease from its grant to its release: renewal, loss, handing on. Reaches waiters only by {@code LeaseEvents}. */
@NullMarked
package io.redislock.reactor.internal.holding;

import org.jspecify.annotations.NullMarked;
