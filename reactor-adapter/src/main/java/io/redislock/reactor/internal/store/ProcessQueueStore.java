package io.redislock.reactor.internal.store;

import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * The commands for the short-lived keys that make up the queue of processes waiting for a lock. A <em>node</em> is the
 * key that stands for one process in that queue. The queue affects only the order of waiters, never the safety of a
 * lock. Each {@code Mono} fails in the same way as those of {@link LockStore}, and has {@link #KEY_LIFETIME} as its
 * timeout.
 */
public interface ProcessQueueStore {

    /**
     * How often a process that waits for a lock resets the expiry of the Redis keys that record its place in the queue.
     * Processes with other versions of the library rely on this value and on {@link #KEY_LIFETIME}, so both are part of
     * the protocol.
     */
    Duration RENEWAL_PERIOD = Duration.ofSeconds(1);
    /**
     * The expiry of the Redis keys that make up the queue of processes waiting for a lock. It is longer than two
     * renewal periods, so that a key does not expire if one renewal is missed.
     */
    Duration KEY_LIFETIME = RENEWAL_PERIOD.multipliedBy(12).dividedBy(5);
    /** The value of the Redis key that represents a process in the queue for a lock, while that process is waiting. */
    String WAITING = "waiting";

    /**
     * Returns a view of this store whose commands run with the given Reactor context, so that they appear in the trace
     * of the waiting caller.
     */
    ProcessQueueStore withContext(ContextView context);

    /** Sets the key to the value, and emits the previous value, if there was one. */
    Mono<Answer<Optional<String>>> getAndSet(String key, String value);

    /**
     * Writes a process's new state to the Redis key that represents that process in the queue for a lock. Also notifies
     * the next process in the queue, which may be waiting for that state to change.
     */
    default Mono<?> setAndNotify(String key, String value) {
        return getAndSet(key, value);
    }

    /**
     * Emits the value of a node, which is the Redis key that represents one process in the queue for a lock. If the
     * value is {@link #WAITING}, the {@link KeyWatcher} will be notified when {@link #setAndNotify} later changes that
     * key.
     */
    Mono<Answer<Optional<String>>> readAndWatchNode(String key);

    /** Resets the key's expiry to {@link #KEY_LIFETIME}, and emits whether the key exists. */
    Mono<Boolean> renewIfExists(String key);

    /** Atomically replaces the key's value if it equals {@code expected}. A {@code null} value deletes the key. */
    Mono<?> compareAndSet(String key, String expected, @Nullable String value);
}
