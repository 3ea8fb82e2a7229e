/** Decides which caller gets a lock next, and when Redis is asked. Makes leases, and knows no handle. */
@NullMarked
package io.redislock.reactor.internal.waiting;

import org.jspecify.annotations.NullMarked;
