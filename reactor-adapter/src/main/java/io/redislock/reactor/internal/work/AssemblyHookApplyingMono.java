package io.redislock.reactor.internal.work;

import reactor.core.publisher.Mono;

/**
 * The base class of a {@code Mono} that is returned to the application. It applies Reactor's assembly hooks
 * ({@code Hooks.onEachOperator}), as Reactor's own operators do. A tracing agent uses such a hook to restore the
 * subscriber's trace around each signal. Without the hook, a signal from one of the library's timers or thread pools
 * would have no trace, because their tasks inherit none.
 */
abstract class AssemblyHookApplyingMono<T> extends Mono<T> {

    private boolean wrappedByHook;

    final Mono<T> applyAssemblyHooks() {
        Mono<T> assembled = onAssembly(this);
        wrappedByHook = assembled != this;
        return assembled;
    }

    final boolean isWrappedByHook() {
        return wrappedByHook;
    }
}
