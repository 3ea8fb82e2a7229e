package io.redislock.reactor.internal.composed;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.GuardedWork;
import io.redislock.reactor.internal.work.LeaderTerm;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import reactor.core.Exceptions;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * Implements {@link ReactiveRedisLocks#whileLeader(String, LockOptions, Function)} as a series of cycles. Each
 * {@link ElectAndLeadCycle} is one election, which is the wait for the lock, followed by a term as leader if the
 * election is won. In the first cycle below, this process becomes the leader. In the second, the election fails:
 *
 * <pre>
 *   waits ---- elected ---- lost ---- the work has ended ---- delay ---- waits ...
 *   waits ---- unavailable ---------------------------------- growing delay ---- waits ...
 * </pre>
 */
public final class LeaderElection {

    private final ReactiveRedisLocks locks;
    private final String key;
    private final LockOptions options;
    private final Mono<RedisLock> acquisition;

    /** Invalid arguments throw here, as they do in {@link ReactiveRedisLocks#acquire}. */
    public LeaderElection(ReactiveRedisLocks locks, String key, LockOptions options) {
        if (Objects.requireNonNull(options, "options").isReadLock()) {
            throw new IllegalArgumentException("whileLeader cannot use readLock(): every candidate would lead");
        }
        this.locks = locks;
        this.key = key;
        this.options = WaitBudget.withEndlessWait(options).autoRenew(WaitBudget.ENDLESS_DURATION);
        Mono<RedisLock> plainAcquisition = locks.acquireOrFail(key, this.options);
        this.acquisition = options.isFenced() ? plainAcquisition : acquireFencedOrFallBack(plainAcquisition);
    }

    /**
     * Falls back if fencing is unsupported or denied. Every election tries fencing again, because permissions can
     * change, and support may be unknown until Redis is connected.
     */
    private Mono<RedisLock> acquireFencedOrFallBack(Mono<RedisLock> unfenced) {
        return Mono.defer(() -> locks.acquireOrFail(key, options.fenced()))
                .onErrorResume(Unavailable::isDenied, denied -> unfenced.doOnNext(lock -> LOCK_LOG.warn(
                        "The leader of {} has no fencing token: the Redis user lacks the permissions for fenced locks, "
                                + "or the server does not let scripts call TIME", WireText.shown(key))))
                .onErrorResume(IllegalArgumentException.class, unsupported -> unfenced);
    }

    public <T> Flux<T> runWhileLeader(Function<? super RedisLock, ? extends Publisher<? extends T>> work) {
        Objects.requireNonNull(work, "work");
        AtomicBoolean endedByClosing = new AtomicBoolean();
        return Flux.defer(() -> {
            ElectAndLeadCycle[] current = {firstCycle()};
            boolean resubscribedAfterClosing = endedByClosing.get();
            // Pass the default options, because the caller's may include finishOnCancel. A leader's work normally never
            // ends by itself, so it would keep the lock forever after a cancellation.
            return GuardedWork.<T>many(Mono.defer(() -> current[0].acquireLeadership()), LockOptions.defaults(), work)
                    // Keep retryWhen around both the acquisition and the work. Around the acquisition alone, retryWhen
                    // could discard a lock that arrives during a cancellation. That lock would never be released.
                    // onErrorStop() keeps an onErrorContinue downstream from swallowing a failure that is not retried.
                    .retryWhen(Retry.from(failures -> failures.map(Retry.RetrySignal::failure).concatMap(failure -> {
                        if (!current[0].isElectionOrLeaseLost(failure) || current[0].isEndedByClosing(failure)) {
                            // RetrySpec.filter is not used, because a RetrySpec would throw a fatal error, such as a
                            // LinkageError, and the subscriber would get no signal. Without hide(), concatMap would
                            // evaluate this Mono inline, and throw such an error too.
                            return Mono.error(failure).hide();
                        }
                        current[0] = current[0].nextCycleAfterBackoff();
                        return Mono.just(true);
                    }).onErrorStop()))
                    .onErrorResume(failure -> current[0].isEndedByClosing(failure), failure -> {
                        endedByClosing.set(true);
                        // Closing completes this Flux normally. A repeat() downstream would then resubscribe forever,
                        // so later subscriptions fail instead.
                        return resubscribedAfterClosing && current[0].wasStartedWhileClosing() ? Mono.error(failure)
                                : Mono.empty();
                    });
        });
    }

    public ElectAndLeadCycle firstCycle() {
        return new ElectAndLeadCycle(Mono.just(0L), 0);
    }

    /** This class is public because the Kotlin extensions, which are in another package, run the cycles themselves. */
    public final class ElectAndLeadCycle {

        private final Mono<Long> startDelay;
        private final long failedElections;
        private volatile @Nullable LeaderTerm scope;
        private volatile @Nullable RedisLock leaderLock;

        private ElectAndLeadCycle(Mono<Long> startDelay, long failedElections) {
            this.startDelay = startDelay;
            this.failedElections = failedElections;
        }

        public Mono<RedisLock> acquireLeadership() {
            return Mono.deferContextual(context -> {
                LeaderTerm work = Objects.requireNonNull(CallContext.of(context).acquiringScope(), "around work");
                work.markAsLeaderTerm();
                scope = work;
                // This uses flatMap() because then() could drop the acquired lock when a cancellation races with it.
                return startDelay.flatMap(now -> acquisition);
            }).doOnNext(this::onElected).onErrorResume(this::onElectionFailed);
        }

        private void onElected(RedisLock wonLock) {
            leaderLock = wonLock;
            wonLock.lost().filter(loss -> loss != LockLoss.CLOSED)
                    .flatMap(loss -> requireTerm().time().delay(options.expiry())
                            .takeUntilOther(requireTerm().whenEnded()))
                    .onErrorComplete()
                    .subscribe(tick -> LOCK_LOG.error("The leader's work for {} still runs {} ms after the loss of its "
                            + "lock, so it can overlap with the next leader's. This instance does not compete until "
                            + "that work ends. Let a loop end when its thread is interrupted or its coroutine is "
                            + "cancelled, and give blocking calls a timeout",
                            WireText.shown(key), options.expiry().toMillis()));
        }

        private boolean wasStartedWhileClosing() {
            return scope != null && requireTerm().wasRequestedWhileClosing();
        }

        private boolean isClosing() {
            return scope != null && requireTerm().isRejectedByShutdown();
        }

        /**
         * Passes on the failure of an election. Of several failures in a row, only the first is logged.
         *
         * <p>An election that starts while the locks are closing fails at once. Its error is delayed, so that a
         * caller's {@code retry()} does not become a busy loop.
         */
        private Mono<RedisLock> onElectionFailed(Throwable failure) {
            if (failedElections == 0 && isElectionOrLeaseLost(failure) && !isEndedByClosing(failure)) {
                LOCK_LOG.warn("The election for {} failed and is retried: {}", WireText.shown(key),
                        failure instanceof LockUnavailableException ? "locks are unavailable" : failure.getMessage());
            }
            Mono<RedisLock> error = Mono.error(failure);
            return wasStartedWhileClosing() ? error.delaySubscription(pause(LockOptions.defaults().retryDelay()))
                    : error;
        }

        /**
         * Returns true if the failure means that the election did not get the lock, or that a loss or closing has ended
         * the term. Another cycle then follows, unless the locks are closing. Returns false for an invalid argument, or
         * an error of the work itself.
         */
        public boolean isElectionOrLeaseLost(Throwable failure) {
            RedisLock wonLock = leaderLock;
            if (wonLock == null) {
                return failure instanceof LockUnavailableException || failure instanceof LockNotAcquiredException;
            }
            // The exception's key is deliberately not checked. The work may hold other locks too. When Redis restarts
            // or the locks close, all of them fail, and the exception may come from any of them.
            return (failure instanceof LockLostException || failure instanceof LockUnavailableException)
                    && (wonLock.loss().isPresent() || isClosing());
        }

        public boolean isEndedByClosing(Throwable failure) {
            // Closing can also cause an overflow. A leader's new calls fail during closing, but their errors are held
            // back until the term ends (ShutdownPhaseTracker.failAfterLeaderTerm). If the leader runs a withLock on
            // each tick of a Flux.interval, those calls pile up, so the interval runs out of demand and fails.
            return isClosing() && (isElectionOrLeaseLost(failure) || Exceptions.isOverflow(failure));
        }

        /** Reports work that threw a {@code CancellationException}, on which a coroutine ends silently. */
        public void warnThatWorkCancelledItself(Throwable cancellation) {
            if (!isClosing()) {
                LOCK_LOG.warn("The candidacy for {} has ended, because the leader's work threw {}. To stay a "
                        + "candidate, catch it inside the work, or use withTimeoutOrNull", WireText.shown(key),
                        WireText.line(cancellation.toString()));
            }
        }

        /** The backoff begins when the work has ended, because blocking code may keep running after the loss. */
        public ElectAndLeadCycle nextCycleAfterBackoff() {
            boolean won = leaderLock != null;
            Mono<Long> delay = pause(Backoff.delay(requireTerm().time(), options, won ? 0 : failedElections));
            return new ElectAndLeadCycle(requireTerm().whenEnded().then(delay), won ? 0 : failedElections + 1);
        }

        private Mono<Long> pause(Duration duration) {
            return requireTerm().time().delayThenLeaveTimerThread(duration);
        }

        private LeaderTerm requireTerm() {
            return Objects.requireNonNull(scope, "the election has begun");
        }
    }
}
