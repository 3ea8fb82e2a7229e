package io.redislock.reactor.internal.releasing;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.callbacks.SafeListener;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.releasing.ReleaseRetryThrottle.Priority;
import io.redislock.reactor.internal.releasing.ReleaseRetryThrottle.RetryQueue;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.store.SharedKeyCommandBatcher;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.AggregatedWarning;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerFieldUpdater;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * Sends releases, and retries each until Redis confirms that it ran, the key has expired, or closing has finished. A
 * retry is harmless, because a release affects the key only while it has this owner value. A release cannot be
 * cancelled, and closing waits for it. With an option such as {@code holdAtLeast}, it sets the key's expiry instead of
 * deleting the key.
 *
 * <p>The holder waits at most one command timeout. It then gets the outcome {@code UNANSWERED}, and the retries go on
 * in the background. If Redis rejects a release, the {@link ReleaseRetryThrottle} slows down the retries.
 *
 * <p>Even a confirmed release may have to be sent again:
 * <ul>
 *   <li>A delayed attempt, for example on the old socket after a reconnect, can run after the release and take the key
 *       again. If that is possible, a <i>precautionary repeat</i> follows a little later, and its outcome is ignored.
 *   <li>A failover can undo the release, so it is passed to {@link FailoverReleaseReplay}.
 * </ul>
 */
public final class ReleaseSender {

    /** What is known about the key after a release. */
    public enum Outcome {

        /** The key still had our owner value, and the server has deleted it or set its expiry. */
        DELETED(null),
        /** The key was already gone. */
        ABSENT(LockLoss.DELETED),
        /** The key belonged to another holder. */
        OTHER(LockLoss.TAKEN_OVER),
        /**
         * The key was gone or had another owner, but that proves no loss. Normally the release was sent more than once,
         * and an earlier copy may have freed the key.
         */
        UNCONFIRMED(null),
        /** Redis did not confirm the release in time. */
        UNANSWERED(null);

        private final @Nullable LockLoss loss;

        Outcome(@Nullable LockLoss loss) {
            this.loss = loss;
        }

        /** The result is valid only before the lease's deadline, because afterward the key may simply have expired. */
        public @Nullable LockLoss provenLoss() {
            return loss;
        }

        public static Outcome of(OwnedReply reply, boolean copyMayHaveRun) {
            if (reply == OwnedReply.DONE) {
                return DELETED;
            }
            return copyMayHaveRun ? UNCONFIRMED : reply == OwnedReply.ABSENT ? ABSENT : OTHER;
        }
    }

    private enum Reason {

        HOLDER,
        /**
         * The key may be set although no caller holds the lock. For example, an attempt has timed out but may have run,
         * or an extension has succeeded after the loss.
         */
        CLEAN_UP,
        PRECAUTIONARY_REPEAT
    }

    /** A short wait is enough, because a server soon reads what is left on an old socket, unless it is paused. */
    private static final Duration PRECAUTIONARY_REPEAT_DELAY = Duration.ofMillis(500);

    private static final LockOptions RETRY_BACKOFF_OPTIONS = LockOptions.defaults()
            .retry(Long.MAX_VALUE, Duration.ofMillis(50)).maxRetryDelay(Duration.ofSeconds(1));

    private final LockStore store;
    private final SharedKeyCommandBatcher batcher;
    private final TimeSource clock;
    private final ShutdownPhaseTracker shutdown;
    private final CallbackThreadChooser signals;
    private final SafeListener listener;
    /** This callback and the next take the key on the wire, and notify the local waiters. */
    private final Consumer<String> onReply;
    private final Consumer<String> onGivenUp;
    private final FailoverReleaseReplay replay;
    private final ReleaseRetryThrottle throttle;
    private final AggregatedWarning givenUpWarning;
    /** The number of background releases that are still under way, or that were given up because closing timed out. */
    private final AtomicInteger unfinishedBackgroundReleases = new AtomicInteger();

    public ReleaseSender(LockStore store, SharedKeyCommandBatcher batcher, TimeSource clock,
            ShutdownPhaseTracker shutdown, CallbackThreadChooser signals, SafeListener listener,
            Consumer<String> onReply, Consumer<String> onGivenUp, ReleaseRetryThrottle throttle,
            FailoverReleaseReplay replay) {
        this.store = store;
        this.batcher = batcher;
        this.clock = clock;
        this.shutdown = shutdown;
        this.signals = signals;
        this.listener = listener;
        this.onReply = onReply;
        this.onGivenUp = onGivenUp;
        this.replay = replay;
        this.throttle = throttle;
        this.givenUpWarning = new AggregatedWarning(clock,
                "The lock {} could not be released and is left to its expiry",
                "{} more locks could not be released and are left to their expiry, the last being {}");
    }

    /**
     * Nothing is sent until {@link RetryingRelease#sendOrEnqueue} is called.
     *
     * @param keyLife the longest time for which the key can still exist; the retries end after it
     * @param leaveFor if positive, the release makes the key expire this long from now, instead of deleting it
     * @param onOutcome receives the outcome, exactly once
     */
    public RetryingRelease newHolderRelease(OwnedKey owned, Duration keyLife, Duration leaveFor, ContextView context,
            Consumer<Outcome> onOutcome) {
        return new RetryingRelease(Reason.HOLDER, owned, keyLife, leaveFor, context, onOutcome);
    }

    public void releaseInBackground(OwnedKey owned, Duration keyLife, ContextView context) {
        unfinishedBackgroundReleases.incrementAndGet();
        new RetryingRelease(Reason.CLEAN_UP, owned, keyLife, Duration.ZERO, context, outcome -> {
            if (outcome != Outcome.UNANSWERED) {
                unfinishedBackgroundReleases.decrementAndGet();
            } else {
                String key = owned.key().name();
                logGivenUp(key);
                signals.runHereOrOffload(owned.key(),
                        () -> listener.releaseFailed(owned.options().name(), key));
            }
        }).sendOrEnqueue();
    }

    private void logGivenUp(String key) {
        if (shutdown.isTerminated()) {
            // Closing reports all unfinished background releases in a single warning.
            LOCK_LOG.debug("Closing leaves the lock {} to its expiry", WireText.shown(key));
        } else {
            unfinishedBackgroundReleases.decrementAndGet();
            givenUpWarning.warnOrCountForSummary(key);
        }
    }

    public void flushUnreleasedLockWarnings() {
        givenUpWarning.logSummaryAndStopTimer();
        int unfinishedCount = unfinishedBackgroundReleases.get();
        if (unfinishedCount > 0) {
            LOCK_LOG.warn("Locks that could not be released within closeTimeout are left to their expiry: {} in all",
                    unfinishedCount);
        }
    }

    public final class RetryingRelease extends ShutdownPhaseTracker.PendingOperation
            implements CoreSubscriber<Answer<OwnedReply>>, ReleaseRetryThrottle.ThrottledRelease {

        private static final AtomicIntegerFieldUpdater<RetryingRelease> REPORTED =
                AtomicIntegerFieldUpdater.newUpdater(RetryingRelease.class, "reported");
        private static final AtomicIntegerFieldUpdater<RetryingRelease> ENDED =
                AtomicIntegerFieldUpdater.newUpdater(RetryingRelease.class, "ended");

        private final Reason reason;
        private final OwnedKey owned;
        private final Duration maxKeyLifetime;
        private final Duration keyRetention;
        private final Context context;
        private final Consumer<Outcome> onOutcome;
        private final long startNanos = clock.nanoTime();
        private volatile int reported;
        private volatile int ended;
        private volatile boolean copyInFlight;
        private long retries;
        private boolean earlierCopyMayHaveRun;
        /** The queue in which the next retry must wait, or {@code null} if the last try was not rejected. */
        private @Nullable RetryQueue retryQueue;

        private RetryingRelease(Reason reason, OwnedKey owned, Duration maxKeyLifetime, Duration keyRetention,
                ContextView context, Consumer<Outcome> onOutcome) {
            super(shutdown);
            this.reason = reason;
            this.owned = owned;
            this.maxKeyLifetime = maxKeyLifetime;
            this.keyRetention = keyRetention;
            this.context = Context.of(context);
            this.onOutcome = onOutcome;
        }

        public void sendOrEnqueue() {
            if (ended != 0) {
                return;
            }
            // Another copy would only queue up behind the unanswered one.
            if (copyInFlight) {
                scheduleRetryOrGiveUp();
                return;
            }
            RetryQueue rateLimitedQueue = reason == Reason.PRECAUTIONARY_REPEAT
                    ? throttle.findRateLimitedQueue(store.serverOf(owned.key())) : null;
            if (rateLimitedQueue != null) {
                // The repeat may be queued for seconds. It is only a precaution, so closing need not wait for it.
                markDone();
            }
            RetryQueue queue = retryQueue == null ? rateLimitedQueue : retryQueue;
            if (queue == null) {
                send();
            } else {
                queue.enqueue(this);
            }
        }

        @Override
        public Priority priority() {
            return switch (reason) {
                case HOLDER -> Priority.HOLDER;
                case CLEAN_UP -> owned.copyMayFollow() ? Priority.MAYBE_ACQUIRED : Priority.ACQUIRED;
                case PRECAUTIONARY_REPEAT -> Priority.PRECAUTIONARY_REPEAT;
            };
        }

        @Override
        public void sendNowOrGiveUp(RetryQueue queue) {
            retryQueue = queue;
            if (shouldGiveUp()) {
                giveUp();
            } else if (ended == 0) {
                send();
            }
        }

        private void send() {
            Duration timeout = owned.options().commandTimeout();
            StoreFailure unreachable = store.unreachable(owned.key(), timeout);
            // Nothing is sent to an unreachable server, because Lettuce would buffer every retry until it has
            // reconnected.
            if (unreachable != null) {
                if (reason == Reason.HOLDER) {
                    // Do not keep the holder waiting.
                    reportOutcomeOnce(Outcome.UNANSWERED);
                }
                onError(unreachable);
                return;
            }
            SharedKeyCommandBatcher.subscribeInCallerContext(batcher.releaseOrExpireAfter(owned.key(), owned.value(),
                    keyRetention.minus(elapsed()), timeout), this);
        }

        @Override
        public Context currentContext() {
            return context;
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            subscription.request(Long.MAX_VALUE);
        }

        @Override
        public void onNext(Answer<OwnedReply> answer) {
            if (!ENDED.compareAndSet(this, 0, 1)) {
                // Ignore a late reply: this release was already answered on another try, or was given up.
                return;
            }
            RetryQueue queue = retryQueue;
            if (queue != null) {
                queue.speedUpAfterSuccess(answer.reply() == OwnedReply.DONE);
            } else if (reason == Reason.HOLDER) {
                throttle.onUnthrottledRelease(store.serverOf(owned.key()));
            }
            replay.recordRelease(owned, startNanos + keyRetention.toNanos(), startNanos + maxKeyLifetime.toNanos());
            listener.outages().onSuccess(CallKind.RENEW_OR_RELEASE, owned.key().name());
            onReply.accept(owned.key().onTheWire());
            if (owned.copyMayFollow()) {
                schedulePrecautionaryRepeat();
            }
            finish(Outcome.of(answer.reply(), answer.resent() || earlierCopyMayHaveRun));
        }

        @Override
        public void onError(Throwable failure) {
            listener.outages().onFailure(CallKind.RENEW_OR_RELEASE, owned.key().name(), failure);
            if (!(failure instanceof StoreFailure storeFailure) || shouldGiveUp()) {
                giveUp();
                return;
            }
            Throwable errorReply = storeFailure.isTimeout() ? null : storeFailure.getCause();
            retryQueue = errorReply == null ? null
                    : throttle.queueAfterRejection(store.serverOf(owned.key()),
                            String.valueOf(errorReply.getMessage()));
            earlierCopyMayHaveRun |= storeFailure.outcomeUnknown();
            storeFailure.lateReply().subscribe(late -> onNext(new Answer<>((OwnedReply) late.reply(), late.resent())));
            if (storeFailure.outcomeUnknown()) {
                copyInFlight = true;
                storeFailure.over().subscribe(null, null, () -> copyInFlight = false);
            }
            if (retries == 0) {
                scheduleOutcomeTimeout();
            }
            scheduleRetryOrGiveUp();
        }

        private void scheduleRetryOrGiveUp() {
            if (shouldGiveUp()) {
                giveUp();
            } else {
                clock.schedule(this::sendOrEnqueue, Backoff.delay(clock, RETRY_BACKOFF_OPTIONS, retries++));
            }
        }

        @Override
        public void onComplete() {
            // There is nothing to do, because onNext has already handled the reply.
        }

        @Override
        public boolean shouldGiveUp() {
            return shutdown.isTerminated() || elapsed().compareTo(maxKeyLifetime) >= 0;
        }

        /**
         * This timer is needed only once the first try has failed, because until then that try's own timeout limits the
         * holder's wait.
         */
        private void scheduleOutcomeTimeout() {
            if (reason == Reason.HOLDER) {
                Duration remaining = owned.options().commandTimeout().minus(elapsed());
                if (remaining.isNegative() || remaining.isZero()) {
                    reportOutcomeOnce(Outcome.UNANSWERED);
                } else {
                    clock.schedule(() -> reportOutcomeOnce(Outcome.UNANSWERED), remaining);
                }
            }
        }

        private void schedulePrecautionaryRepeat() {
            RetryingRelease again = new RetryingRelease(Reason.PRECAUTIONARY_REPEAT, owned.withoutCopy(),
                    owned.options().expiry(), keyRetention.minus(elapsed()), context, outcome -> { });
            clock.schedule(again::sendOrEnqueue, PRECAUTIONARY_REPEAT_DELAY);
        }

        private void giveUp() {
            if (!ENDED.compareAndSet(this, 0, 1)) {
                return;
            }
            onGivenUp.accept(owned.key().onTheWire());
            finish(Outcome.UNANSWERED);
        }

        private void finish(Outcome outcome) {
            reportOutcomeOnce(outcome);
            markDone();
        }

        private void reportOutcomeOnce(Outcome outcome) {
            if (REPORTED.compareAndSet(this, 0, 1)) {
                onOutcome.accept(outcome);
            }
        }

        private Duration elapsed() {
            return Duration.ofNanos(clock.nanoTime() - startNanos);
        }
    }
}
