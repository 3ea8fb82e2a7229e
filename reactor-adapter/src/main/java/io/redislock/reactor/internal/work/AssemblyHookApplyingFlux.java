package io.redislock.reactor.internal.work;

import reactor.core.publisher.Flux;

/** The counterpart of {@link AssemblyHookApplyingMono} for a {@code Flux}. */
abstract class AssemblyHookApplyingFlux<T> extends Flux<T> {

    final Flux<T> applyAssemblyHooks() {
        return onAssembly(this);
    }
}
