/**
 * Ties a WebFlux request to its locked work, through the {@link RequestSubscriber} in its Reactor context. Only
 * {@code RedisLockWebFluxAutoConfiguration} and its beans may refer to this package, because WebFlux is optional.
 */
@NullMarked
package io.redislock.spring.boot.internal.web;

import org.jspecify.annotations.NullMarked;
