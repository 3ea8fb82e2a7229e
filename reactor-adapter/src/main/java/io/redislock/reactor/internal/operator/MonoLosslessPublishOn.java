package io.redislock.reactor.internal.operator;

import io.redislock.reactor.internal.thread.ChainedSubscriber;
import java.util.concurrent.Executor;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;

/**
 * Delivers the signal of a {@code Mono} through an executor, which may run it on the current thread. Unlike
 * {@code publishOn}, it delivers even after a cancel, so it cannot drop an acquired lock. The executor must never
 * reject a task, or the signal would be lost.
 */
public final class MonoLosslessPublishOn<T> extends Mono<T> {

    private final Mono<? extends T> source;
    private final Executor executor;

    public MonoLosslessPublishOn(Mono<? extends T> source, Executor executor) {
        this.source = source;
        this.executor = executor;
    }

    @Override
    public void subscribe(CoreSubscriber<? super T> actual) {
        source.subscribe(new LosslessPublishOnSubscriber<>(actual, executor));
    }

    private static final class LosslessPublishOnSubscriber<T> extends ChainedSubscriber<T> {

        private final Executor executor;
        private boolean hasValue;

        LosslessPublishOnSubscriber(CoreSubscriber<? super T> actual, Executor executor) {
            super(actual);
            this.executor = executor;
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            actual.onSubscribe(subscription);
        }

        @Override
        public void onNext(T value) {
            hasValue = true;
            executor.execute(() -> {
                actual.onNext(value);
                actual.onComplete();
            });
        }

        @Override
        public void onError(Throwable failure) {
            executor.execute(() -> actual.onError(failure));
        }

        @Override
        public void onComplete() {
            if (!hasValue) {
                executor.execute(actual::onComplete);
            }
        }
    }
}
