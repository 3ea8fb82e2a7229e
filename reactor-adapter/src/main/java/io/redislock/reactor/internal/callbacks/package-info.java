/**
 * Calls the application's subscribers and listeners. {@link CallbackThreadChooser} chooses their thread, from those in
 * the package {@code thread}. {@link SafeListener} keeps their exceptions out of the engine.
 */
@NullMarked
package io.redislock.reactor.internal.callbacks;

import org.jspecify.annotations.NullMarked;
