package io.redislock.reactor.internal.lettuce.connection;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.thread.ChainedSubscriber;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Fails one call of {@code connect()} at its first {@code LinkageError}, and closes what that call has opened.
 *
 * <p>Reactor does not signal such an error, but throws it back at the source of the current signal. The operators in
 * between then never end, and clean nothing up. So each source that signals on another thread must be a {@link #step},
 * which catches the error and reports it through the Reactor context. That also bypasses the operators that tolerate
 * the failure of one server among several.
 */
public final class FirstConnect {

    /** The latest comes first, because it may own the earlier ones. */
    @GuardedBy("this")
    private final Deque<Runnable> cleanups = new ArrayDeque<>();
    /** This is {@code null} once the call has its outcome. */
    @GuardedBy("this")
    private @Nullable MonoSink<?> caller;
    private volatile boolean aborted;

    private FirstConnect(MonoSink<?> caller) {
        this.caller = caller;
    }

    /** The returned {@code Mono} must not be cancelled. */
    static <T> Mono<T> run(Supplier<Mono<T>> opening, Consumer<? super T> closing) {
        return Mono.create(sink -> {
            FirstConnect connect = new FirstConnect(sink);
            step(Mono.defer(opening), closing).subscribe(result -> connect.end(() -> sink.success(result)),
                    failure -> connect.end(() -> sink.error(failure)), () -> connect.end(sink::success),
                    Context.of(sink.contextView()).put(FirstConnect.class, connect));
        });
    }

    /** Guards the source and the callbacks that its signals run. It has no effect outside a first connect. */
    public static <T> Mono<T> step(Mono<T> source) {
        return step(source, value -> { });
    }

    /** Also closes the value after a {@code LinkageError}, when its owner may have closed it already. */
    public static <T> Mono<T> step(Mono<T> source, Consumer<? super T> closing) {
        return new Mono<>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                FirstConnect connect = actual.currentContext().getOrDefault(FirstConnect.class, null);
                if (connect == null) {
                    source.hide().subscribe(actual);
                } else {
                    connect.guard(() -> source.hide().subscribe(connect.new StepSubscriber<T>(actual, closing)));
                }
            }
        };
    }

    /** Returns the context for steps that another subscriber runs. It retains nothing of the application's. */
    public static Context contextOf(ContextView caller) {
        return Context.of(FirstConnect.class, caller.get(FirstConnect.class));
    }

    private void end(Runnable signal) {
        synchronized (this) {
            if (caller == null) {
                return;
            }
            caller = null;
            cleanups.clear();
        }
        signal.run();
    }

    private void guard(Runnable callbacks) {
        try {
            if (!aborted) {
                callbacks.run();
            }
        } catch (LinkageError thrown) {
            abort(thrown);
            if (!aborted) {
                throw thrown;
            }
        }
    }

    private void abort(Throwable failure) {
        MonoSink<?> waiting;
        List<Runnable> due;
        synchronized (this) {
            waiting = caller;
            if (waiting == null) {
                return;
            }
            caller = null;
            aborted = true;
            due = List.copyOf(cleanups);
        }
        due.forEach(FirstConnect::cleanUp);
        waiting.error(ConnectFailures.toNonFatalException(failure));
    }

    private void onAbort(Runnable cleanup) {
        synchronized (this) {
            if (caller != null) {
                cleanups.push(cleanup);
                return;
            }
        }
        if (aborted) {
            cleanUp(cleanup);
        }
    }

    private static void cleanUp(Runnable cleanup) {
        try {
            cleanup.run();
        } catch (LinkageError | RuntimeException another) {
            LOG.warn("Closing has failed after a failure to connect", another);
        }
    }

    private final class StepSubscriber<T> extends ChainedSubscriber<T> {

        private final Consumer<? super T> closing;

        StepSubscriber(CoreSubscriber<? super T> actual, Consumer<? super T> closing) {
            super(actual);
            this.closing = closing;
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            actual.onSubscribe(subscription);
        }

        @Override
        public void onNext(T value) {
            onAbort(() -> closing.accept(value));
            guard(() -> actual.onNext(value));
        }

        @Override
        public void onError(Throwable failure) {
            if (ConnectFailures.findLinkageError(failure) != null) {
                abort(failure);
            }
            guard(() -> actual.onError(failure));
        }

        @Override
        public void onComplete() {
            guard(actual::onComplete);
        }
    }
}
