/** Redlock: one store over a majority of independent stores. */
@NullMarked
package io.redislock.reactor.internal.store.quorum;

import org.jspecify.annotations.NullMarked;
