package io.redislock.reactor.internal.store;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.StoredLock;
import java.time.Duration;
import reactor.core.publisher.Mono;

/**
 * The commands that show who holds a lock. They are only informational: locking does not depend on them. They fail in
 * the same way as the commands of {@link LockStore}.
 */
public interface InspectionStore {

    /** Emits the leases that the key currently has, with their owner values and remaining times. */
    Mono<StoredLock> readLeases(LockKey key, Duration timeout);

    /**
     * Emits the text, stored beside the lock's key, that says which application instance holds a lease and since when.
     * Completes empty if no such text is stored.
     *
     * @param owner the value that identifies the lease's holder in the lock's key
     */
    Mono<String> readHolderNote(LockKey key, String owner, Duration timeout);

    /**
     * Stores {@code text}, a description of who holds the lock, under a separate Redis key.
     *
     * @param owner the value that is stored in the lock's key to identify the holder
     * @param lifeMillis the time after which the description expires, or zero to delete the description instead
     */
    Mono<Void> setHolderNote(LockKey key, String owner, String text, long lifeMillis, Duration timeout);
}
