package io.redislock.reactor.internal.store;

import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Short-lived keys for the queue between processes. No lock depends on them. Each {@code Mono} fails as those of
 * {@link LockStore} do, and has {@link #LIFE} as its timeout.
 */
public interface QueueStore {

    /** How often a waiting process keeps its keys. Like {@link #LIFE}, this is protocol shared with other releases. */
    Duration RENEWAL = Duration.ofSeconds(1);
    /** How long a key lives after it was written or kept: it survives one missed renewal. */
    Duration LIFE = RENEWAL.multipliedBy(12).dividedBy(5);
    /** What a node holds while its process waits. */
    String WAITING = "waiting";

    /** The same store, whose commands see this context: they belong to the trace of the caller that waits. */
    QueueStore in(ContextView context);

    /** Sets the key, and emits what it held. */
    Mono<Answer<Optional<String>>> swap(String key, String value);

    /** Sets a node for which another process may be waiting. */
    default Mono<?> announce(String key, String value) {
        return swap(key, value);
    }

    /** Emits what a node holds. If that is {@link #WAITING}, the {@link KeyWatcher} hears of {@link #announce}. */
    Mono<Answer<Optional<String>>> read(String key);

    /** Renews the key, and emits whether it exists. */
    Mono<Boolean> keep(String key);

    /** Sets the key, or deletes it for {@code null}, if it holds the expected value, in one step. */
    Mono<?> replace(String key, String expected, @Nullable String value);
}
