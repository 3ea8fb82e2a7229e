/**
 * Implements {@code redislock.single-flight-caches}, which lets only one application instance at a time load a missing
 * entry of a Spring cache. Read {@link CacheLoadCoordinator} first.
 *
 * <p><b>Loading.</b> {@link SingleFlightCachePostProcessor} proxies each {@code CacheManager}, and
 * {@link SingleFlightCacheSelector} wraps the chosen caches. Each retrieval with a loader becomes a
 * {@link SingleFlightCacheCall}. The calls that miss the same entry join one flight of {@code singleFlight}, in which
 * one of them runs its {@link PerCallerCacheEntryLoad}, the real cache's own {@code retrieve}, under the entry's lock.
 *
 * <p><b>Evictions.</b> {@link LoadInvalidatingCacheUpdater} reports each eviction to the coordinator, which has the
 * entry's lock deleted. A load whose lock is intact is therefore still current. The deletion is requested as a
 * {@code release} with the owner value {@code ExpectedLockDeletionMarker.ANY_OWNER}, so that it passes through any
 * decorators of the locks. The engine recognizes that value by identity, and its {@code CacheEvictionLoadLockDeleter}
 * queues the deletion for the key's server.
 *
 * <p>Each call also puts the {@code ExpectedLockDeletionMarker} into the Reactor context of its flight. The engine then
 * reports a deletion of the lock as a release instead of a loss, and does not hand the lease off.
 */
@NullMarked
package io.redislock.spring.boot.internal.cache;

import org.jspecify.annotations.NullMarked;
