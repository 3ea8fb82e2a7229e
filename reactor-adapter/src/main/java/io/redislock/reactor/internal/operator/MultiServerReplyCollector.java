package io.redislock.reactor.internal.operator;

import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Keeps a slow server from holding up the replies of the others for long. */
public final class MultiServerReplyCollector {

    private MultiServerReplyCollector() {
    }

    /**
     * Emits the sources' values once all have terminated, or once the grace period has passed since the first value.
     * Errors are ignored. No source is ever cancelled, so the side effects of a late source still happen.
     */
    public static <T> Mono<List<T>> collectWithGracePeriod(List<Mono<T>> sources, Duration gracePeriod) {
        return Flux.fromIterable(sources)
                .flatMap(source -> source.onErrorComplete().cache(), Integer.MAX_VALUE)
                .switchOnFirst((first, all) -> all.take(gracePeriod, TimeSource.SYSTEM.timerScheduler()))
                .collectList();
    }
}
