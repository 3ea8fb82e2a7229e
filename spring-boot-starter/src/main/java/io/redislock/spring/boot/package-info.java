/**
 * The auto-configuration for Spring Boot: makes a {@link io.redislock.reactor.ReactiveRedisLocks} bean, with its
 * properties, meters and health, and puts locks around the methods that are {@link io.redislock.spring.boot.Locked}.
 * The locks use the application's Redis, the server at a URL of their own, or, in tests, memory.
 *
 * <p>Works on Spring Boot 3.5 and 4, whose classes differ. A class that only some versions have is referred to by a
 * string, or in a class of its own behind a condition. How locks work does not belong here.
 *
 * <p>{@code LockProblems} answers the errors of locks over HTTP, {@code RedisLocksEndpoint} shows locks in Actuator.
 */
@NullMarked
package io.redislock.spring.boot;

import org.jspecify.annotations.NullMarked;
