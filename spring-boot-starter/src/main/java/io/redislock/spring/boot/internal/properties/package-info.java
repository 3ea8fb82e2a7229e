/**
 * Explains mistakes in the {@code redislock.*} properties at startup, without changing how any property is interpreted.
 * {@link PropertyNameWarnings} warns of names that are ignored, {@link PropertyValueChecks} reports suspicious
 * values, and {@link BooleanForNumberErrorRewriter} rewords a binding failure. {@link DisplacedJedisCheck} refuses
 * settings for Jedis that Spring Boot ignores. Start at {@code PropertyWarningsAutoConfiguration}, which sets them up.
 */
@NullMarked
package io.redislock.spring.boot.internal.properties;

import org.jspecify.annotations.NullMarked;
