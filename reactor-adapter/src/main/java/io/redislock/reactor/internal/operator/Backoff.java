package io.redislock.reactor.internal.operator;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.scheduler.Scheduler;
import reactor.util.retry.Retry;

/**
 * The delay before a retry, as Reactor's {@code Retry.backoff} computes it. For each delay the backoff runs on a
 * scheduler that only records it. A backoff that really waited would cost each waiter more than a kilobyte.
 */
public final class Backoff {

    private Backoff() {
    }

    /** @param retry counted from 0; less than the options' maximum */
    public static Duration delay(TimeSource time, LockOptions options, long retry) {
        Recorder recorder = new Recorder();
        Retry backoff = time.withJitterSource(Retry.backoff(options.maxRetries(), options.retryDelay())
                .maxBackoff(Durations.max(options.retryDelay(), options.maxRetryDelay()))
                .jitter(options.jitter())
                .scheduler(recorder));
        Flux.from(backoff.generateCompanion(Flux.just(new Counted(retry))))
                .subscribe(tick -> { }, exhausted -> { })
                .dispose();
        return Objects.requireNonNull(recorder.delay, "retries were exhausted");
    }

    /** Ignores jitter. The sum is a {@code double}, whose cast to {@code long} saturates instead of overflowing. */
    public static Duration totalDelay(LockOptions options) {
        double delay = options.retryDelay().toNanos();
        double maxDelay = Math.max(delay, options.maxRetryDelay().toNanos());
        double sum = 0;
        long retries = options.maxRetries();
        while (retries > 0 && delay < maxDelay) {
            sum += delay;
            delay *= 2;
            retries--;
        }
        return Duration.ofNanos((long) (sum + retries * maxDelay));
    }

    /** Records what is scheduled and never runs it. */
    private static final class Recorder implements Scheduler {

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
    }
}
