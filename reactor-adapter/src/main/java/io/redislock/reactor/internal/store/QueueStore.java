package io.redislock.reactor.internal.store;

import java.time.Duration;
import java.util.Optional;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Short-lived keys for the queue between processes. No lock depends on them. Each {@code Mono} fails as those of
 * {@link LockStore} do, and has {@link #LIFE} as its timeout.
 */
public interface QueueStore {

    /** How long a key lives after it was written or kept. */
    Duration LIFE = Duration.ofMillis(2400);

    /** The same store, whose commands see this context: they belong to the trace of the caller that waits. */
    QueueStore in(ContextView context);

    /** Sets the key, and emits what it held. */
    Mono<Answer<Optional<String>>> swap(String key, String value);

    /** Emits what the key holds. Its next change is reported to the {@link KeyWatcher}. */
    Mono<Answer<Optional<String>>> read(String key);

    /** Renews the key, if it exists. */
    Mono<?> keep(String key);

    /** Sets the key if it holds the expected value. It may be absent for a moment. */
    Mono<?> replace(String key, String expected, String value);
}
