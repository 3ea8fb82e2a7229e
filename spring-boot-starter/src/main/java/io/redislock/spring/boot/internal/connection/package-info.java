/**
 * The starter's {@code ReactiveRedisLocks} bean: its connection to Redis, its lifecycle and its health check. Read
 * {@link SpringRedisLocks}, the bean itself, first. Its client comes from a {@link RedisSource}: either
 * {@link UrlSource}, or {@link LettuceSource} for a connection factory of Spring Data Redis, which is optional.
 *
 * <p>{@link LocksLifecycle} stops and starts the bean, even if a decorator hides it. As the context begins to stop,
 * {@link ShutdownOrderRegistrar} declares the dependencies that make Spring stop the locks after their users, and
 * before every Redis connection factory and each {@code ReactorResourceFactory} of their phase. It uses
 * {@link BeanDependencyGraph} to tell the lifecycle beans that only call the locks from those that may be clients which
 * locked work needs.
 *
 * <p>A {@code @Locked} method gets the bean at its first call, from {@code LazyLocksBeanLookup}, which keeps the bean's
 * creation off the event loops.
 */
@NullMarked
package io.redislock.spring.boot.internal.connection;

import org.jspecify.annotations.NullMarked;
