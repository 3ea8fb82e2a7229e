/** Waits until replicas have a write. Knows nothing of the kinds of locks, and never blocks their connection. */
@NullMarked
package io.redislock.reactor.internal.lettuce.replicas;

import org.jspecify.annotations.NullMarked;
