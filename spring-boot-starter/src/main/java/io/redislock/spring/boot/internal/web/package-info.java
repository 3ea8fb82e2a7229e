/**
 * Ties a WebFlux request to its locked work, through the {@link io.redislock.reactor.internal.work.RequestWork} in its
 * Reactor context. Only {@code RedisLockWebFluxAutoConfiguration} may refer to this package, because WebFlux is
 * optional.
 */
@NullMarked
package io.redislock.spring.boot.internal.web;

import org.jspecify.annotations.NullMarked;
