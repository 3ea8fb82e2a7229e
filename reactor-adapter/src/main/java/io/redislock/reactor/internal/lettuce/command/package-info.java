/** What is written to Redis, and how its replies and errors are read. Knows no connection. */
@NullMarked
package io.redislock.reactor.internal.lettuce.command;

import org.jspecify.annotations.NullMarked;
