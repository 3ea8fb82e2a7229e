package io.redislock.testsupport;

import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.Fuseable;
import reactor.core.publisher.Hooks;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

/**
 * Wraps each operator of the JVM until it is closed, as the usual MDC hook and tracing agents do. Like theirs, its
 * subscribers are not {@code Scannable}.
 */
public final class MdcHook implements AutoCloseable {

    private static final String NAME = MdcHook.class.getName();

    public MdcHook() {
        Hooks.onEachOperator(NAME, Operators.lift((operator, subscriber) -> new Lifter(subscriber)));
    }

    @Override
    public void close() {
        Hooks.resetOnEachOperator(NAME);
    }

    private static final class Lifter implements CoreSubscriber<Object>, Fuseable.QueueSubscription<Object> {

        private final CoreSubscriber<? super Object> downstream;
        private Subscription upstream = Operators.emptySubscription();

        Lifter(CoreSubscriber<? super Object> downstream) {
            this.downstream = downstream;
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            upstream = subscription;
            downstream.onSubscribe(this);
        }

        @Override
        public void onNext(Object value) {
            downstream.onNext(value);
        }

        @Override
        public void onError(Throwable failure) {
            downstream.onError(failure);
        }

        @Override
        public void onComplete() {
            downstream.onComplete();
        }

        @Override
        public void request(long n) {
            upstream.request(n);
        }

        @Override
        public void cancel() {
            upstream.cancel();
        }

        @Override
        public Context currentContext() {
            return downstream.currentContext();
        }

        @Override
        public int requestFusion(int mode) {
            return Fuseable.NONE;
        }

        @Override
        public @Nullable Object poll() {
            return null;
        }

        @Override
        public int size() {
            return 0;
        }

        @Override
        public boolean isEmpty() {
            return true;
        }

        @Override
        public void clear() {
        }
    }
}
