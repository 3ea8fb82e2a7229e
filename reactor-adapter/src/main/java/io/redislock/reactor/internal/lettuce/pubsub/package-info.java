/**
 * Wakes waiters by Pub/Sub on a server where tracking is unavailable. No lease depends on a message: a lost message
 * only delays a waiter. Read {@link PubSubFallbackWaiterNotifier} first, which reports changes to the same
 * {@code KeyWatcher} as {@code Tracking} would.
 *
 * <ul>
 * <li>Releases, extensions and departures from the queue publish from inside their script ({@code PublishingScript}).
 * <li>{@code KeyChangeSubscriptions} subscribes only to keys that were just found busy, so the number of messages per
 *     grant does not grow with the queue.
 * <li>{@code LockStore.isWatched} stays false, so every waiter also keeps to its schedule of retries.
 * <li>Processes that rely on Pub/Sub have their own queue, whose keys are marked {@code :pubsub}, because a predecessor
 *     with tracking would publish nothing.
 * </ul>
 */
@NullMarked
package io.redislock.reactor.internal.lettuce.pubsub;

import org.jspecify.annotations.NullMarked;
