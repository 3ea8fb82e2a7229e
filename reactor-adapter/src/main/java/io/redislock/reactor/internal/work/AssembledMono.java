package io.redislock.reactor.internal.work;

import reactor.core.publisher.Mono;

/**
 * A {@code Mono} that the application gets. Like Reactor's own, it must pass the assembly hooks, with which a tracing
 * agent delivers each signal in its subscriber's trace.
 */
abstract class AssembledMono<T> extends Mono<T> {

    private boolean hooked;

    /** What the hooks make of this publisher; itself if there are none. */
    final Mono<T> assembled() {
        Mono<T> assembled = onAssembly(this);
        hooked = assembled != this;
        return assembled;
    }

    final boolean isHooked() {
        return hooked;
    }
}
