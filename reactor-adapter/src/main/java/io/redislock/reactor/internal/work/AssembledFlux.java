package io.redislock.reactor.internal.work;

import reactor.core.publisher.Flux;

/** A {@code Flux} that the application gets. See {@link AssembledMono}. */
abstract class AssembledFlux<T> extends Flux<T> {

    /** What the hooks make of this publisher; itself if there are none. */
    final Flux<T> assembled() {
        return onAssembly(this);
    }
}
