/**
 * {@code RedisLock.usingWhen} takes the same steps as {@code withLock}, but with the application's operators between
 * the engine and the work. Its <i>acquisition</i> is the application's {@code Mono}, which may acquire several locks
 * although it emits only one. Because those operators can drop a lock, the engine reports each grant to the call's
 * {@link UsingWhenLocksToRelease}; read that class first.
 */
@NullMarked
package io.redislock.reactor.internal.usingwhen;

import org.jspecify.annotations.NullMarked;
