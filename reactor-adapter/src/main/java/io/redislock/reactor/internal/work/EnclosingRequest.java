package io.redislock.reactor.internal.work;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** What the engine tells the request that a call belongs to. The starter implements it. Any thread may call it. */
public interface EnclosingRequest {

    /** The request's subscriber, and its entry in the context under this type. It creates the rest on first use. */
    interface Provider {

        EnclosingRequest request();
    }

    /** @param scope {@code null} for a handle, also one of Reactor's {@code usingWhen} */
    record Work(WorkKind kind, String key, LockOptions options, boolean skipsIfBusy, Duration expiry, TimeSource time,
            @Nullable EnclosingWork scope) {

        public boolean mayFinish() {
            return kind == WorkKind.SINGLE_RESULT && !options.isStopOnCancel();
        }
    }

    /** Precedes each acquisition, on its subscribing thread, and may delay it. */
    <T> Mono<T> admit(ContextView call, TimeSource time, Mono<T> acquisition);

    /** Records work from its start until the result is disposed of. */
    Disposable track(Work work);

    /** Called when work begins. Returns {@code null} if any cancel must stop that work. */
    @Nullable Reprieve findReprieve(ContextView caller, Work work);

    /** Returns {@code null} if tracked work may start now, and otherwise emits when a cancel has had time to arrive. */
    @Nullable Mono<Boolean> cancelInTransit();

    /** Runs before the release, on the thread on which work has ended. Another thread may release its lock. */
    void onWorkEnded();

    /**
     * Offers the outcome of a release to the request's own thread. Returns false, and runs nothing, if it declines.
     *
     * @param late gets a result that this thread has taken, but does not run. It may be called on a timer thread.
     */
    boolean tryDeliver(Runnable result, Deadlines deadlines, Executor late);

    void onResult(Object result);

    /** @param discardHooks must be run once */
    void onDropped(Object value, boolean ofStream, Runnable discardHooks);

    static @Nullable EnclosingRequest of(ContextView context) {
        Provider provider = context.getOrDefault(Provider.class, null);
        return provider == null ? null : provider.request();
    }

    static void announceEnd(ContextView caller) {
        EnclosingRequest request = of(caller);
        if (request != null) {
            request.onWorkEnded();
        }
    }

    /** Call this before a single result is emitted. */
    static void announce(ContextView caller, Object result) {
        EnclosingRequest request = of(caller);
        if (request != null) {
            request.onResult(result);
        }
    }

    /**
     * Drops what work has emitted, in a request or outside one.
     *
     * @param ofStream whether the work may emit more
     */
    static void discard(Context caller, @Nullable Object value, boolean ofStream) {
        EnclosingRequest request = value == null ? null : of(caller);
        if (value != null && request != null) {
            request.onDropped(value, ofStream, () -> Operators.onDiscard(value, caller));
        } else {
            Operators.onDiscard(value, caller);
        }
    }
}
