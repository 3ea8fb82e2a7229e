/** Threads for blocking functions that {@code boundedElastic()} cannot start, or would deadlock. */
@NullMarked
package io.redislock.reactor.internal.spare;

import org.jspecify.annotations.NullMarked;
