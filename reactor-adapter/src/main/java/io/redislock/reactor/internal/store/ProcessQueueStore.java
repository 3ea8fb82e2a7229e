package io.redislock.reactor.internal.store;

import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * The commands for the short-lived keys that make up a lock's queue. The queue affects only the order of waiters,
 * never the safety of a lock. Each {@code Mono} fails in the same way as those of {@link LockStore}, and has
 * {@link #KEY_LIFETIME} as its timeout.
 */
public interface ProcessQueueStore {

    /**
     * How often a queued process resets the expiry of its keys. Other versions of the library rely on this value and on
     * {@link #KEY_LIFETIME}, so both are part of the protocol.
     */
    Duration RENEWAL_PERIOD = Duration.ofSeconds(1);
    /** The expiry is longer than two renewal periods, so that a key survives one missed renewal. */
    Duration KEY_LIFETIME = RENEWAL_PERIOD.multipliedBy(12).dividedBy(5);
    /** The value of a node while its process is waiting. */
    String WAITING = "waiting";

    /** Returns a view whose commands run with this context, so that they appear in the waiter's trace. */
    ProcessQueueStore withContext(ContextView context);

    Mono<Answer<Optional<String>>> getAndSet(String key, String value);

    /** Writes a node's new state, and notifies the next process in the queue. */
    Mono<?> setAndNotify(String key, String value);

    /** If the value is {@link #WAITING}, the {@link KeyWatcher} is notified of a later {@link #setAndNotify}. */
    Mono<Answer<Optional<String>>> readAndWatchNode(String key);

    /** Resets the key's expiry to {@link #KEY_LIFETIME}, and emits whether the key exists. */
    Mono<Boolean> renewIfExists(String key);

    /** A {@code null} value deletes the key. */
    Mono<?> compareAndSet(String key, String expected, @Nullable String value);
}
