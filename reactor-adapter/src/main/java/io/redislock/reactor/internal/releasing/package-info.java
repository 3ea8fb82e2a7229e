/**
 * Gets releases to Redis, and repeats those that may not have arrived. It knows a lease only as an {@code OwnedKey}.
 * Start with {@link ReleaseSender}, which repeats a release until Redis replies or the key has expired, at the pace of
 * {@link ReleaseRetryThrottle}.
 *
 * <p>A promoted replica may not have received the latest releases. {@link RecentReleasesForReplay} therefore remembers
 * them. After a reconnect, {@link FailoverReleaseReplay} reads their keys and repeats each release that was undone, at
 * the pace that {@link ReleaseReplayPacer} allows.
 *
 * <p>{@link CacheEvictionLoadLockDeleter} deletes the lock of an evicted cache entry, whichever process holds it.
 */
@NullMarked
package io.redislock.reactor.internal.releasing;

import org.jspecify.annotations.NullMarked;
