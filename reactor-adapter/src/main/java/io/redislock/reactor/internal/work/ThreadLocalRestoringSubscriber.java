package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.tracing.CallerTracingContext;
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
 * Restores the caller's thread-locals while it delivers the result of a lock call to that caller. The result may arrive
 * on another caller's thread, for example the thread that has just released the lock.
 *
 * <p>Two thread-locals are restored:
 * <ul>
 * <li>The caller's trace ({@link CallerTracingContext}). It is restored only on a connection's event loop, or on the
 *     scheduler that the application has configured for results. Any other thread may be in the middle of a request
 *     with a trace of its own. Restoring would erase that trace, because some tracing agents leave the thread without
 *     any trace afterwards.
 * <li>The {@link BlockingWorkThreadMarker}, which is set if the caller is itself blocking code that runs under a lock.
 *     The library uses this marker to recognize nested lock calls.
 * </ul>
 *
 * <p>This subscriber is the last operator of every call. It passes on every signal, even after a cancel, so it cannot
 * drop an acquired lock.
 */
public final class ThreadLocalRestoringSubscriber<T> implements CoreSubscriber<T>, Subscription {

    private final CoreSubscriber<? super T> actual;
    private final @Nullable BlockingWorkThreadMarker blockingCaller = BlockingWorkThreadMarker.current();
    private final @Nullable CallerTracingContext trace;
    private final boolean hasScheduler;
    private final Context context;
    private Subscription upstream = Operators.emptySubscription();
    /**
     * The caller's thread while it is inside {@code subscribe}; {@code null} afterwards. Not volatile, because the
     * value matters only to the thread that wrote it.
     */
    private @Nullable Thread subscribingThread;

    ThreadLocalRestoringSubscriber(CoreSubscriber<? super T> actual) {
        this(actual, null, false);
    }

    private ThreadLocalRestoringSubscriber(CoreSubscriber<? super T> actual, @Nullable CallerTracingContext trace,
            boolean hasScheduler) {
        this.actual = actual;
        this.trace = trace;
        this.hasScheduler = hasScheduler;
        Context own = trace == null ? actual.currentContext()
                : actual.currentContext().put(CallerTracingContext.class, trace);
        this.context = blockingCaller == null ? own : own.put(BlockingWorkThreadMarker.class, blockingCaller);
    }

    /**
     * Wraps a {@code Mono} so that a subscriber receives the value, error or completion with the thread-local state,
     * such as the trace, that it had when it subscribed.
     *
     * @param scheduler the scheduler on which to call the subscriber; {@code null} to call it on the thread on which
     *     the wrapped {@code Mono} emits
     */
    public static <T> Mono<T> publishInCallerContext(@Nullable Scheduler scheduler, Mono<T> signals) {
        return deferInCallerContext(scheduler, null, on -> on == null ? signals : signals.publishOn(on));
    }

    /**
     * Works like {@code Mono.defer}, but also restores thread-locals such as the current trace. Each subscriber
     * normally receives the result with the thread-locals that it had when it subscribed, even on another thread.
     *
     * @param configured the scheduler on which the application wants to receive results; {@code null} if there is none
     * @param key the lock key to name in a warning if the result waits long for a thread; {@code null} if the operation
     *     acquires no lock
     * @param call creates the {@code Mono} of the operation for each subscriber. Its argument is the scheduler on which
     *     that {@code Mono} must emit, or {@code null} if the application has chosen none.
     */
    public static <T> Mono<T> deferInCallerContext(@Nullable Scheduler configured, @Nullable String key,
            Function<@Nullable Scheduler, Mono<T>> call) {
        return new AssemblyHookApplyingMono<T>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                // A tracing Java agent keeps the current trace in a thread-local (unlike Micrometer, which uses the
                // Reactor context). The result may arrive on another thread, so save the trace now in order to restore
                // it there. An agent registers a Reactor hook that wraps every new Mono. If no hook has wrapped this
                // Mono, there is no agent and nothing to save.
                CallerTracingContext trace = isWrappedByHook() ? CallerTracingContext.capture() : null;
                ThreadLocalRestoringSubscriber<T> signals = new ThreadLocalRestoringSubscriber<>(actual, trace,
                        configured != null);
                signals.subscribingThread = Thread.currentThread();
                // The caller may be a blocking function under a lock, which occupies a thread of the application's
                // scheduler while it waits for the result. Delivering the result on the same scheduler could then
                // deadlock, so a pool of spare threads is used in that case.
                call.apply(configured == null ? null : signals.chooseDeadlockFreeDeliveryScheduler(configured, key))
                        .subscribe(signals);
                signals.subscribingThread = null;
            }
        }.applyAssemblyHooks();
    }

    private Scheduler chooseDeadlockFreeDeliveryScheduler(Scheduler configured, @Nullable String key) {
        Scheduler unblocked = BlockingWorkThreadMarker.chooseDeadlockFreeScheduler(configured,
                BlockingWorkThreadMarker.chooseNestingLevel(context), context);
        WorkScope work = CallContext.of(context).acquiringScope();
        return work == null || key == null ? unblocked : new SlowDeliveryWarningScheduler(unblocked, work, key);
    }

    /**
     * Wraps a scheduler to warn if code that already holds a lock waits long for a thread. Each task runs as a
     * {@link QueuedLockHolderTask}, which logs the warning.
     */
    private record SlowDeliveryWarningScheduler(Scheduler scheduler, WorkScope work, String key) implements Scheduler {

        @Override
        public Disposable schedule(Runnable task) {
            return new QueuedLockHolderTask(work.time(), key, task).scheduleOn(scheduler);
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
        deliverInCallerContext(CoreSubscriber::onNext, value);
    }

    @Override
    public void onError(Throwable failure) {
        deliverInCallerContext(CoreSubscriber::onError, failure);
    }

    @Override
    public void onComplete() {
        deliverInCallerContext((subscriber, none) -> subscriber.onComplete(), this);
    }

    private <S> void deliverInCallerContext(BiConsumer<CoreSubscriber<? super T>, S> signal, S argument) {
        BlockingWorkThreadMarker previous = BlockingWorkThreadMarker.swapCurrent(blockingCaller);
        try {
            // A thread that is still inside subscribe() already has the caller's trace, so do not restore it there.
            // Some tracing agents clear the thread-local after a restore, which would erase that thread's own trace.
            if (trace == null || subscribingThread == Thread.currentThread()) {
                signal.accept(actual, argument);
            } else if (hasScheduler) {
                trace.runInTrace(() -> signal.accept(actual, argument));
            } else {
                trace.runInTraceIfOnEventLoop(() -> signal.accept(actual, argument));
            }
        } finally {
            BlockingWorkThreadMarker.swapCurrent(previous);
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
