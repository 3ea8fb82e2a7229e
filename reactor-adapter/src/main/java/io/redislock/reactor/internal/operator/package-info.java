/** Reactor operators that know nothing of locks. */
@NullMarked
package io.redislock.reactor.internal.operator;

import org.jspecify.annotations.NullMarked;
