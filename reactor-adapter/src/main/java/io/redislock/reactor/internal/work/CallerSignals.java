package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.time.CallerTrace;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.Context;

/**
 * The last operator of every call. One caller's command can end another's wait, so a signal may arise on any caller's
 * thread. It is delivered with the {@link BlockedThread} that was current at its own subscription, usually none,
 * and in its own {@link CallerTrace}.
 *
 * <p>Passes every signal on, even after a cancel, so it cannot drop a lock.
 */
public final class CallerSignals<T> implements CoreSubscriber<T>, Subscription {

    private final CoreSubscriber<? super T> actual;
    private final @Nullable BlockedThread caller = BlockedThread.current();
    private final @Nullable CallerTrace trace;
    private final boolean scheduled;
    private final Context context;
    private Subscription upstream = Operators.emptySubscription();
    /** Has the caller's trace already, which a hook might clear. Not volatile: it matters only to that thread. */
    private @Nullable Thread subscribing;

    CallerSignals(CoreSubscriber<? super T> actual) {
        this(actual, null, false);
    }

    private CallerSignals(CoreSubscriber<? super T> actual, @Nullable CallerTrace trace, boolean scheduled) {
        this.actual = actual;
        this.trace = trace;
        this.scheduled = scheduled;
        Context own = trace == null ? actual.currentContext() : actual.currentContext().put(CallerTrace.class, trace);
        this.context = caller == null ? own : own.put(BlockedThread.class, caller);
    }

    /** @param scheduler where signals are delivered; {@code null} for the thread on which they arise */
    public static <T> Mono<T> publishedOn(@Nullable Scheduler scheduler, Mono<T> signals) {
        return of(scheduler, null, on -> on == null ? signals : signals.publishOn(on));
    }

    /**
     * @param key for the warning about a grant that waits for the scheduler; {@code null} if the call acquires nothing
     * @param call makes a call that signals on the given scheduler: the configured one, unless its caller blocks it
     */
    public static <T> Mono<T> of(@Nullable Scheduler configured, @Nullable String key,
            Function<@Nullable Scheduler, Mono<T>> call) {
        return new AssembledMono<T>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                // Micrometer has only a schedule hook, and needs no help: its trace travels in the context.
                CallerTrace trace = isHooked() ? CallerTrace.capture() : null;
                CallerSignals<T> signals = new CallerSignals<>(actual, trace, configured != null);
                signals.subscribing = Thread.currentThread();
                call.apply(configured == null ? null : signals.inPlaceOf(configured, key)).subscribe(signals);
                signals.subscribing = null;
            }
        }.assembled();
    }

    private Scheduler inPlaceOf(Scheduler configured, @Nullable String key) {
        Scheduler unblocked = BlockedThread.unblocked(configured, BlockedThread.levelOf(context), context);
        WorkScope work = CallContext.of(context).acquiringFor();
        return work == null || key == null ? unblocked : new ForGrant(unblocked, work, key);
    }

    /** A lock is already held while its grant waits for the scheduler. */
    private record ForGrant(Scheduler scheduler, WorkScope work, String key) implements Scheduler {

        @Override
        public Disposable schedule(Runnable task) {
            return new HolderTask(work.time(), key, task).on(scheduler);
        }

        @Override
        public Worker createWorker() {
            return scheduler.createWorker();
        }
    }

    @Override
    public void onSubscribe(Subscription subscription) {
        upstream = subscription;
        actual.onSubscribe(this);
    }

    @Override
    public void onNext(T value) {
        deliver(CoreSubscriber::onNext, value);
    }

    @Override
    public void onError(Throwable failure) {
        deliver(CoreSubscriber::onError, failure);
    }

    @Override
    public void onComplete() {
        deliver((subscriber, none) -> subscriber.onComplete(), this);
    }

    private <S> void deliver(BiConsumer<CoreSubscriber<? super T>, S> signal, S argument) {
        BlockedThread before = BlockedThread.bind(caller);
        try {
            if (trace == null || subscribing == Thread.currentThread()) {
                signal.accept(actual, argument);
            } else if (scheduled) {
                trace.runOnPooledThread(() -> signal.accept(actual, argument));
            } else {
                trace.run(() -> signal.accept(actual, argument));
            }
        } finally {
            BlockedThread.bind(before);
        }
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
        return context;
    }
}
