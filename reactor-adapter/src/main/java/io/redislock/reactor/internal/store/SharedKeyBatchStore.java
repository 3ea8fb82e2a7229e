package io.redislock.reactor.internal.store;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharedKeyBatch;
import java.time.Duration;
import reactor.core.publisher.Mono;

/**
 * Combines several commands for one read lock or semaphore into a single Redis command. The combined command is sent,
 * and reports its reply or failure, in the same way as any command of a {@link LockStore}.
 */
public interface SharedKeyBatchStore {

    /**
     * Sends several operations on one key (releases, extensions and at most one acquisition) as a single command, and
     * emits their replies.
     *
     * @param key a key that several holders share, as read locks or semaphore permits. If the batch contains an
     *     acquisition, this argument also supplies the maximum number of holders.
     */
    Mono<Answer<SharedKeyBatch.Reply>> runBatch(LockKey key, SharedKeyBatch batch, Duration timeout);

    /**
     * Returns whether an acquisition for the key may be sent in a batch, that is, combined with releases and renewals
     * into one command. The result is false just after a Sentinel failover. At that time, the library holds
     * acquisitions back until other processes have left the old primary. A batch with an acquisition would be held back
     * too, which would delay its releases and renewals.
     */
    default boolean canBatchAcquisitions(LockKey key) {
        return true;
    }
}
