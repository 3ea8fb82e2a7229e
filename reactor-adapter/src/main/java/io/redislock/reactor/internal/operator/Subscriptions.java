package io.redislock.reactor.internal.operator;

import java.util.function.Consumer;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/** Subscriptions that may be disposed while their source is failing on another thread. */
public final class Subscriptions {

    private Subscriptions() {
    }

    /**
     * Like {@link Mono#subscribe}, but ignores an error that arrives after the disposal. Reactor's subscriber would log
     * it as dropped, so that subscriber is never disposed, and only its source is cancelled.
     */
    public static <T> Disposable untilDisposed(Mono<T> source, Consumer<? super T> onValue,
            Consumer<Throwable> onError, Context context) {
        Disposable.Swap upstream = Disposables.swap();
        source.doOnSubscribe(subscription -> upstream.replace(subscription::cancel))
                .subscribe(unlessDisposed(upstream, onValue), unlessDisposed(upstream, onError), null, context);
        return upstream;
    }

    private static <T> Consumer<T> unlessDisposed(Disposable.Swap upstream, Consumer<T> handler) {
        return signal -> {
            // A source that has signalled needs no cancel.
            if (upstream.replace(null)) {
                handler.accept(signal);
            }
        };
    }
}
