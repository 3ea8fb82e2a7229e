/** Scopes work around a {@link io.redislock.reactor.RedisLock}. Knows nothing of how a lock is acquired or held. */
@NullMarked
package io.redislock.reactor.internal.work;

import org.jspecify.annotations.NullMarked;
