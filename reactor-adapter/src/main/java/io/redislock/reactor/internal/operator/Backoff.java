package io.redislock.reactor.internal.operator;

import io.redislock.LockOptions;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.Context;
import reactor.util.context.ContextView;
import reactor.util.retry.Retry;

/**
 * The delay before a retry, as Reactor's {@code Retry.backoff} computes it. For each delay the backoff runs on a
 * scheduler that only notes it. A backoff that really waited would cost each waiter more than a kilobyte of operators.
 */
public final class Backoff {

    private Backoff() {
    }

    /** @param retry counted from 0; less than the options' maximum */
    public static Duration delay(LockOptions options, long retry) {
        Noted noted = new Noted();
        Retry backoff = Retry.backoff(options.maxRetries(), options.retryDelay())
                .maxBackoff(longer(options.retryDelay(), options.maxRetryDelay()))
                .jitter(options.jitter())
                .scheduler(noted);
        Flux.from(backoff.generateCompanion(Flux.just(new Counted(retry))))
                .subscribe(tick -> { }, exhausted -> { })
                .dispose();
        return Objects.requireNonNull(noted.delay, "retries were exhausted");
    }

    private static Duration longer(Duration one, Duration other) {
        return one.compareTo(other) >= 0 ? one : other;
    }

    /** Notes what is scheduled and never runs it. */
    private static final class Noted implements Scheduler {

        private @Nullable Duration delay;

        @Override
        public Disposable schedule(Runnable task, long in, TimeUnit unit) {
            delay = Duration.of(in, unit.toChronoUnit());
            return Disposables.disposed();
        }

        @Override
        public Disposable schedule(Runnable task) {
            return schedule(task, 0, TimeUnit.NANOSECONDS);
        }

        @Override
        public Worker createWorker() {
            throw new UnsupportedOperationException("A backoff has single delays");
        }
    }

    /** The count that the backoff uses: its own delays, without the additional attempts in between. */
    private record Counted(long totalRetries) implements Retry.RetrySignal {

        private static final Throwable BUSY = new IllegalStateException("busy");

        @Override
        public long totalRetriesInARow() {
            return totalRetries;
        }

        @Override
        public Throwable failure() {
            return BUSY;
        }

        @Override
        public ContextView retryContextView() {
            return Context.empty();
        }
    }
}
