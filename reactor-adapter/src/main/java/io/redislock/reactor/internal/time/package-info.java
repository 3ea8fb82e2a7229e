/**
 * Clocks, timers and throttles. Only this package and {@code thread} decide where the engine and the application's code
 * run.
 */
@NullMarked
package io.redislock.reactor.internal.time;

import org.jspecify.annotations.NullMarked;
