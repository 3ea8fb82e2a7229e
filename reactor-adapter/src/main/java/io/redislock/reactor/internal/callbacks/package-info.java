/**
 * Chooses the thread on which the application's subscribers and listeners run, in {@link CallbackThreadChooser}. The
 * threads themselves are in the package {@code thread}.
 */
@NullMarked
package io.redislock.reactor.internal.callbacks;

import org.jspecify.annotations.NullMarked;
