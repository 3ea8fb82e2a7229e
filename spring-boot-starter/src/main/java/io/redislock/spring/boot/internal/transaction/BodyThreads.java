package io.redislock.spring.boot.internal.transaction;

import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

import org.jspecify.annotations.Nullable;
import org.springframework.transaction.reactive.TransactionContext;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Tells whether another thread may be about to send a statement when a stream is cancelled.
 *
 * <p>A statement looks its transaction up in the Reactor context, checks for a cancel, and is then sent. So it can be
 * late only if another thread than the cancelling one has looked the transaction up. A coroutine copies the context,
 * which hides its lookups, so a copy and an element count too.
 */
final class BodyThreads {

    private final AtomicReference<@Nullable Thread> first = new AtomicReference<>();
    private volatile boolean several;
    private volatile boolean emitted;

    Context observe(Context context) {
        return new ObservedContext(context);
    }

    void onElement() {
        emitted = true;
        addCurrent();
    }

    void addCurrent() {
        Thread current = Thread.currentThread();
        if (first.get() != current && !first.compareAndSet(null, current)) {
            several = true;
        }
    }

    /** Call this after the cancel has reached the body. */
    boolean mayAnotherThreadSend() {
        return several || !emitted;
    }

    private final class ObservedContext implements Context {

        private final Context actual;

        ObservedContext(Context actual) {
            this.actual = actual;
        }

        @Override
        public <T> T get(Object key) {
            if (key == TransactionContext.class) {
                addCurrent();
            }
            return actual.get(key);
        }

        @Override
        public Stream<Map.Entry<Object, Object>> stream() {
            addCurrent();
            return actual.stream();
        }

        @Override
        public boolean hasKey(Object key) {
            return actual.hasKey(key);
        }

        @Override
        public int size() {
            return actual.size();
        }

        @Override
        public Context put(Object key, Object value) {
            return observe(actual.put(key, value));
        }

        @Override
        public Context putAll(ContextView other) {
            return observe(actual.putAll(other));
        }

        @Override
        public Context delete(Object key) {
            return observe(actual.delete(key));
        }

        @Override
        public String toString() {
            return actual.toString();
        }
    }
}
