/** Finds event loops that other code has blocked, and opens connections on those that are free. */
@NullMarked
package io.redislock.reactor.internal.lettuce.loop;

import org.jspecify.annotations.NullMarked;
