/** What is composed from single acquisitions: several keys, nested calls and the leader. Sends no command itself. */
@NullMarked
package io.redislock.reactor.internal.composed;

import org.jspecify.annotations.NullMarked;
