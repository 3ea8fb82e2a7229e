/**
 * Runs work under a {@link io.redislock.reactor.RedisLock}, and tracks when it has ended. This package knows nothing of
 * how a lock is acquired or held. Start with {@code WorkProtocol}, {@code WorkSubscriber} and {@code CallContext}.
 */
@NullMarked
package io.redislock.reactor.internal.work;

import org.jspecify.annotations.NullMarked;
