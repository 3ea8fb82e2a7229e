/**
 * Encodes the commands that are sent to Redis, and interprets their replies and errors. This package knows nothing
 * about connections. Read {@link StoreRequest} first, which describes an operation, and then {@link StoreCommand},
 * which is the Lettuce command that carries it out.
 *
 * <p>Plain commands cost the server a fraction of what a script does, so exclusive locks use them where possible. Each
 * session finds out what its server can do:
 * <ul>
 * <li>A lock is acquired with {@code SET NX GET} and {@code PTTL} once the session has seen the acquire script run,
 *     which proves that a release by script would work too. Fenced locks, and all locks on Redis before 7.0, are always
 *     acquired by a script.
 * <li>A lock is released with a {@link ConditionalDeleteCommand} (Redis's {@code DELEX} or Valkey's {@code DELIFEQ})
 *     once a probe with it has succeeded, and otherwise by a script.
 * <li>A lock is always extended by a script, because {@code SET IFEQ} can shorten a lease and fails when the server's
 *     memory is full.
 * </ul>
 *
 * <p>{@link SameSlotNames} puts a name that belongs to a key, such as its Pub/Sub channel, into the key's Cluster slot.
 */
@NullMarked
package io.redislock.reactor.internal.lettuce.command;

import org.jspecify.annotations.NullMarked;
