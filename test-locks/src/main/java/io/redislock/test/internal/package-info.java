/**
 * What {@link io.redislock.test.InMemoryLocks} is made of. The library's own tests use it too. Not for users: it may
 * change with every version.
 */
@NullMarked
package io.redislock.test.internal;

import org.jspecify.annotations.NullMarked;
