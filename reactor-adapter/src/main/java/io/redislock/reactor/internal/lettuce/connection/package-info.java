/** One connection to a primary: opening it, sending on it, and replacing it. */
@NullMarked
package io.redislock.reactor.internal.lettuce.connection;

import org.jspecify.annotations.NullMarked;
