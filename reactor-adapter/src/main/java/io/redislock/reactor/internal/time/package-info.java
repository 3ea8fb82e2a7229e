/**
 * Clocks, timers and threads. Only this package decides where the engine and the application's code run.
 */
@NullMarked
package io.redislock.reactor.internal.time;

import org.jspecify.annotations.NullMarked;
