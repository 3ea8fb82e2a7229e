/**
 * Waits until replicas have a write. This package knows nothing of the kinds of locks. Read
 * {@link ReplicaAcknowledgmentAwaiter} first.
 *
 * <p>{@code WAIT} blocks its connection, so it is never sent on the main connection. But {@code WAIT} covers only the
 * writes of its own connection. A temporary key, the <i>marker</i>, links the two:
 * <pre>
 *   main connection   lock writes, SET marker
 *   WAIT connection                            DEL marker, WAIT
 * </pre>
 * If {@code DEL} finds the marker, then it ran after the lock writes, on a server that has them. Replicas apply writes
 * in order, so every replica that acknowledges the {@code DEL} has the lock writes too.
 *
 * <p>In the engine, {@code GrantAwaitingReplicas} withholds the lease until the replicas have acknowledged. If the
 * session ends or the server's role changes first, {@code ReplicaWait} prolongs the key on the current primary and
 * waits for that write to be replicated instead, within the same timeout. A {@code take} fails in that case, because
 * another caller may have set the same value.
 */
@NullMarked
package io.redislock.reactor.internal.lettuce.replicas;

import org.jspecify.annotations.NullMarked;
