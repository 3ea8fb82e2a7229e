package io.redislock.reactor.internal.store;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.StoredLock;
import java.time.Duration;
import reactor.core.publisher.Mono;

/**
 * The commands that show who holds a lock. Locking does not depend on them. They fail in the same way as the commands
 * of {@link LockStore}.
 */
public interface InspectionStore {

    Mono<StoredLock> readLeases(LockKey key, Duration timeout);

    /** Completes empty if no note is stored for this owner value. */
    Mono<String> readHolderNote(LockKey key, String owner, Duration timeout);

    /** @param lifeMillis the note's expiry, or zero to delete the note */
    Mono<Void> setHolderNote(LockKey key, String owner, String text, long lifeMillis, Duration timeout);
}
