package io.redislock.reactor.internal.store;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharedKeyBatch;
import java.time.Duration;
import reactor.core.publisher.Mono;

/**
 * Combines several operations on one shared key into a single command, which behaves like any command of a
 * {@link LockStore}.
 */
public interface SharedKeyBatchStore {

    /** A batch has releases, extensions and at most one acquisition, whose limit on holders comes from the key. */
    Mono<Answer<SharedKeyBatch.Reply>> runBatch(LockKey key, SharedKeyBatch batch, Duration timeout);
}
