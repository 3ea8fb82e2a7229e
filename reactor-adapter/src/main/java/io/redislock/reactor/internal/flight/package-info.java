/** Computing a missing value once: an operator over {@code withLock}. Sends no command itself. */
@NullMarked
package io.redislock.reactor.internal.flight;

import org.jspecify.annotations.NullMarked;
