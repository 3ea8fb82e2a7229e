/**
 * The queue, kept in Redis, in which processes wait for a contended key. The queue decides which process sends the next
 * attempt; the lock's key alone decides which process holds the lock. A process's <i>rivals</i> are the other
 * processes that want the key. Read {@link ProcessQueueNode} first, which implements the protocol.
 * {@link CrossProcessContentionState} decides when a process must join, and
 * {@link CrossProcessQueueManager} creates both for each key. These classes know nothing of the callers within a
 * process, for which {@code CrossProcessFairness} in the package {@code waiting} uses them. Comments cite the rules of
 * waiting in {@code docs/architecture.md} by number.
 *
 * <p><b>Joining.</b> The queue is a CLH queue: a process swaps the ID of its node into a tail key, and then watches
 * only its predecessor's node. The cost per grant therefore does not grow with the length of the queue. An ID ends in
 * the permit limit (the <i>rank</i>), so that a process can pass a predecessor with a smaller limit.
 *
 * <p><b>Dead processes.</b> When a process dies, its successor believes that it is first, so the queue can have two
 * heads. A head that keeps finding the key taken therefore joins again at the back.
 *
 * <p><b>Keys.</b> The keys of a queue are named {@code <key>:redislock-queue-7f3a9c51e2d84b60:<id or "tail">}. They are
 * renewed every second and expire after 2.4 s. An uncontended lock creates none of them. On a Cluster,
 * {@code SameSlotNames} appends five characters that put these keys in the lock's slot, unless a hash tag already does.
 *
 * <p><b>Absent keys.</b> Tracking remembers a key that was read until the key changes, and an absent key may never
 * change. Reading one can therefore leak memory in Redis.
 *
 * <p><b>Probing.</b> A process that never finds the key busy would not notice the queue, so it checks whether the tail
 * key exists. It uses {@code PEXPIRE}, which tracking does not remember as a read. It probes once per time slice
 * (20 ms) while its callers wait, and otherwise four times per second between back-to-back acquisitions.
 */
@NullMarked
package io.redislock.reactor.internal.queue;

import org.jspecify.annotations.NullMarked;
