package io.redislock.reactor.internal.operator;

import io.redislock.reactor.internal.thread.ChainedSubscriber;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicIntegerFieldUpdater;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.Exceptions;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * Runs a source detached from its subscriber, and decides in one place who owns the result: the subscriber, or, after a
 * cancel, the clean-up. No result is lost, and none has two owners. This is the heart of the library.
 *
 * <p><b>The problem.</b> A command that was written runs on the server, whatever happens to the subscription. So a
 * cancelled subscription may still acquire a lock, which must then be released:
 * <pre>
 *   subscriber   |--subscribe-----------cancel
 *   connection          |--EVALSHA-----------------reply: acquired     without a subscriber
 * </pre>
 * Reactor's operators do not ensure that. {@code usingWhen} over {@code attempt.retryWhen(backoff)}, the textbook
 * composition, looks right and leaks: {@code retryWhen} serialises what it passes on, and discards a value that arrives
 * just after a cancel without a trace. So nothing may stand between the attempts and the decision, and the attempts
 * must not be cancelled from below.
 *
 * <p><b>The answer.</b> This operator alone subscribes to the whole source, retries included, and never cancels it. One
 * compare-and-set decides:
 * <pre>
 *                              request                 result
 *              CREATED ---------------------> RUNNING ---------------------> DELIVERED: onNext, onComplete
 *                 |                              |
 *                 | cancel                       | cancel: the source should end soon
 *                 v                              v
 *              CANCELLED: never started      CANCELLED ---- a result still comes ----> abandoned: released
 * </pre>
 * The races, with {@code !} where the compare-and-set succeeds:
 * <pre>
 *   1  cancel before the reply       cancel !  . . .  reply: acquired, for the next waiter or released
 *   2  reply before the cancel       reply !, delivered . . . cancel: the owner is downstream now
 *   3  cancel during a delay         cancel !  no further attempt
 *   4  cancel between the decision   cancel !  . . .  the attempt is sent all the same, its reply comes: as 1
 *      to send and the sending
 *   5  cancel while the reply is     either one ! and the other sees it: as 1 or as 2
 *      being delivered
 * </pre>
 * The release follows the reply, never the cancel: sent at the cancel it could overtake the acquisition in case 4, and
 * where a missing script makes the client send the command a second time.
 *
 * <p>After {@code DELIVERED} the value is owned downstream; {@code usingWhen} takes it from there without loss. An
 * asynchronous operator below this one would open the gap again. So a configured scheduler is applied here, before the
 * compare-and-set.
 */
public final class MonoDiscardOnCancel<T> extends Mono<T> {

    /** What runs for one subscription. */
    public interface Source<T> {

        /** Subscribed to once, and never cancelled. */
        Mono<? extends T> run();

        /** The call was cancelled: {@link #run} should end soon. */
        default void cancelled() {
        }

        /** The subscriber owns the result from here on, and is about to get it. */
        default void delivered(T result, ContextView context) {
        }

        /** No subscriber gets this result, so it must be cleaned up. */
        void abandon(T result, ContextView context);
    }

    /** A source whose result needs no clean-up. */
    public record PlainSource<T>(Mono<T> run, Runnable onCancel) implements Source<T> {

        @Override
        public void cancelled() {
            onCancel.run();
        }

        @Override
        public void abandon(T result, ContextView context) {
            // nothing to clean up
        }
    }

    private final Supplier<? extends Source<T>> sources;
    private final Executor handOver;
    private final @Nullable Scheduler scheduler;

    /**
     * @param sources makes the source of each subscription
     * @param scheduler where signals are delivered; {@code null} for the thread on which the result arrives
     */
    public MonoDiscardOnCancel(Supplier<? extends Source<T>> sources, @Nullable Scheduler scheduler) {
        this(sources, Runnable::run, scheduler);
    }

    /** @param handOver takes the outcome off a thread that cannot spare the time; never rejects a task */
    public MonoDiscardOnCancel(Supplier<? extends Source<T>> sources, Executor handOver,
            @Nullable Scheduler scheduler) {
        this.sources = sources;
        this.handOver = handOver;
        this.scheduler = scheduler;
    }

    @Override
    public void subscribe(CoreSubscriber<? super T> actual) {
        actual.onSubscribe(new Run<>(this, actual));
    }

    private static final class Run<T> extends ChainedSubscriber<T> implements Subscription {

        private static final int CREATED = 0;
        private static final int RUNNING = 1;
        private static final int DELIVERED = 2;
        private static final int CANCELLED = 3;

        @SuppressWarnings("rawtypes")
        private static final AtomicIntegerFieldUpdater<Run> STATE =
                AtomicIntegerFieldUpdater.newUpdater(Run.class, "state");

        private final Executor handOver;
        private final @Nullable Scheduler scheduler;
        /** Dropped at the start, because the default limit on pending calls depends on their size. */
        private @Nullable Supplier<? extends Source<T>> sources;
        private volatile @Nullable Source<T> source;
        private volatile int state = CREATED;
        private boolean hasResult;

        Run(MonoDiscardOnCancel<T> parent, CoreSubscriber<? super T> actual) {
            super(actual);
            this.sources = parent.sources;
            this.handOver = parent.handOver;
            this.scheduler = parent.scheduler;
        }

        @Override
        public void request(long n) {
            if (Operators.validate(n) && STATE.compareAndSet(this, CREATED, RUNNING)) {
                Mono<? extends T> running;
                try {
                    Source<T> made = Objects.requireNonNull(sources, "started once").get();
                    sources = null;
                    source = made;
                    running = made.run();
                } catch (Throwable failed) {
                    Exceptions.throwIfFatal(failed);
                    hop(() -> end(failed), failed);
                    return;
                }
                if (state == CANCELLED) {
                    stop(); // the cancel came before there was a source
                }
                running.subscribe(this);
            }
        }

        @Override
        public void cancel() {
            if (STATE.compareAndSet(this, RUNNING, CANCELLED)) {
                stop();
            } else {
                STATE.compareAndSet(this, CREATED, CANCELLED);
            }
        }

        @Override
        public void onSubscribe(Subscription s) {
            s.request(Long.MAX_VALUE);
        }

        @Override
        public void onNext(T result) {
            hasResult = true;
            handOver.execute(() -> {
                if (!hop(() -> deliver(result), null)) {
                    abandon(result);
                }
            });
        }

        @Override
        public void onError(Throwable failure) {
            handOver.execute(() -> hop(() -> end(failure), failure));
        }

        @Override
        public void onComplete() {
            if (!hasResult) { // else its delivery, which may still be on its way, completes too
                handOver.execute(() -> hop(() -> end(null), null));
            }
        }

        private void deliver(T result) {
            if (STATE.compareAndSet(this, RUNNING, DELIVERED)) {
                made().delivered(result, actual.currentContext());
                actual.onNext(result);
                actual.onComplete();
            } else {
                abandon(result);
            }
        }

        private void end(@Nullable Throwable failure) {
            if (STATE.compareAndSet(this, RUNNING, DELIVERED)) {
                if (failure == null) {
                    actual.onComplete();
                } else {
                    actual.onError(failure);
                }
            }
        }

        private void abandon(T result) {
            made().abandon(result, actual.currentContext());
        }

        private void stop() {
            Source<T> made = source;
            if (made != null) {
                made.cancelled();
            }
        }

        private Source<T> made() {
            return Objects.requireNonNull(source, "a result has a source");
        }

        /** Runs the step on the scheduler. When that refuses, the subscriber gets the error, and this returns false. */
        private boolean hop(Runnable step, @Nullable Throwable failure) {
            if (scheduler == null) {
                step.run();
                return true;
            }
            try {
                scheduler.schedule(step);
                return true;
            } catch (RejectedExecutionException refused) {
                if (failure != null) {
                    refused.addSuppressed(failure);
                }
                end(refused);
                return false;
            }
        }
    }
}
