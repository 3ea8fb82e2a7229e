package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.holding.ReleaseRetryThrottle.Priority;
import io.redislock.reactor.internal.holding.ReleaseRetryThrottle.RetryQueue;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.thread.AsyncLogger;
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

/**
 * Sends lock releases to Redis, and retries each until Redis confirms that it ran, or until the key has expired. A
 * retry is harmless, because a release affects the key only while the key still has this holder's value. A release
 * cannot be cancelled, and the library's shutdown waits for it. With an option such as {@code holdAtLeast}, the release
 * sets the key's expiry instead of deleting the key.
 *
 * <p>The holder waits at most one command timeout. It then gets the outcome {@code UNANSWERED}, and the retries go on
 * in the background. If Redis rejects a release with an error, the {@link ReleaseRetryThrottle} slows down the retries.
 *
 * <p>Even a confirmed release may have to be sent again:
 * <ul>
 *   <li>An acquire command that was delayed, for example on the old socket after a reconnect, can run after the release
 *       and take the key again. If that is possible, this class repeats the release a little later.
 *   <li>A failover can undo the release. Releases are normally recorded, so that {@link FailoverReleaseReplay} can
 *       repeat them.
 * </ul>
 */
public final class ReleaseSender {

    /** What is known about the key after a release. */
    public enum Outcome {

        /**
         * The release succeeded: the key still had our owner value. The server deleted the key, or set its expiry if it
         * must stay a while longer, as for {@code holdAtLeast}.
         */
        DELETED(null),
        /**
         * The key was already gone, so the lock had been lost before the release.
         *
         * <p>A release can be sent more than once, for example after a reconnect. If an earlier send may have deleted
         * the key, the outcome is {@link #UNCONFIRMED} instead.
         */
        ABSENT(LockLoss.DELETED),
        /**
         * The key belonged to another holder, so the lock had been lost before the release.
         *
         * <p>If an earlier send of this release may have run, the outcome is {@link #UNCONFIRMED} instead. That send
         * may have freed the key normally, and the other holder may have acquired it only afterward.
         */
        OTHER(LockLoss.TAKEN_OVER),
        /**
         * The key was gone or had another owner, but the library cannot tell whether the lock had been lost. Normally
         * the cause is that the release was sent more than once. An earlier send may then have freed the key properly.
         */
        UNCONFIRMED(null),
        /** Redis did not confirm the release in time. */
        UNANSWERED(null);

        private final @Nullable LockLoss loss;

        Outcome(@Nullable LockLoss loss) {
            this.loss = loss;
        }

        /**
         * Returns how the lock was lost before its release (deleted or taken over), or {@code null} if this outcome
         * proves no loss. The result is valid only before the lease's deadline, because afterward the key may simply
         * have expired.
         */
        @Nullable LockLoss provenLoss() {
            return loss;
        }

        static Outcome of(OwnedReply reply, boolean copyMayHaveRun) {
            if (reply == OwnedReply.DONE) {
                return DELETED;
            }
            return copyMayHaveRun ? UNCONFIRMED : reply == OwnedReply.ABSENT ? ABSENT : OTHER;
        }
    }

    /** Why a release is sent. */
    private enum Reason {

        /** A holder releases its lock, and waits for the outcome. */
        HOLDER,
        /**
         * The key may be set in Redis although no caller holds the lock, so it is released in the background. For
         * example, an acquisition has timed out but may have run, or an extension has succeeded after the lock was
         * reported as lost.
         */
        CLEAN_UP,
        /**
         * Redis has already confirmed the release, but it is sent again as a precaution. An acquire command that was
         * sent before a reconnect may have been delayed on the old socket. If it ran after the release, it has taken
         * the key again.
         */
        PRECAUTIONARY_REPEAT
    }

    /**
     * How long to wait before repeating, as a precaution, a release that Redis has already answered. After a reconnect,
     * an acquire command may still be unread on the previous socket. It could run after the release and take the key
     * again. A short wait is enough, because a server soon reads such leftover commands, unless it is paused.
     */
    private static final Duration PRECAUTIONARY_REPEAT_DELAY = Duration.ofMillis(500);

    private static final LockOptions RETRY_BACKOFF_OPTIONS = LockOptions.defaults()
            .retry(Long.MAX_VALUE, Duration.ofMillis(50)).maxRetryDelay(Duration.ofSeconds(1));

    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.Release");

    private final LockStore store;
    private final SharedKeyCommandBatcher batcher;
    private final TimeSource clock;
    private final ShutdownPhaseTracker shutdown;
    private final CallbackThreadChooser signals;
    /** Notifies the local waiters that Redis has replied to a release. Its argument is the key with its prefix. */
    private final Consumer<String> onReply;
    /**
     * Called with the key, including its prefix, when a failed release is no longer retried. It notifies the key's
     * waiters in this process.
     */
    private final Consumer<String> onGivenUp;
    private final FailoverReleaseReplay replay;
    private final ReleaseRetryThrottle throttle;
    private final AggregatedWarning givenUpWarning;
    /** The number of background releases that are still under way, or that were given up because closing timed out. */
    private final AtomicInteger unfinishedBackgroundReleases = new AtomicInteger();

    ReleaseSender(LockStore store, SharedKeyCommandBatcher batcher, TimeSource clock, ShutdownPhaseTracker shutdown,
            CallbackThreadChooser signals, Consumer<String> onReply, Consumer<String> onGivenUp,
            ReleaseRetryThrottle throttle, FailoverReleaseReplay replay) {
        this.store = store;
        this.batcher = batcher;
        this.clock = clock;
        this.shutdown = shutdown;
        this.signals = signals;
        this.onReply = onReply;
        this.onGivenUp = onGivenUp;
        this.replay = replay;
        this.throttle = throttle;
        this.givenUpWarning = new AggregatedWarning(clock, LOG,
                "The lock {} could not be released and is left to its expiry",
                "{} more locks could not be released and are left to their expiry, the last being {}");
    }

    /**
     * Prepares the release of a lock by its holder, as opposed to a cleanup in the background. Nothing is sent until
     * {@link RetryingRelease#sendOrEnqueue} is called. If Redis has not replied after one command timeout, the outcome
     * is reported as {@code UNANSWERED}, but the retries continue.
     *
     * @param keyLife the longest time for which the key can still exist; the retries end after it
     * @param leaveFor if positive, the release makes the key expire this long from now, instead of deleting it
     * @param context the Reactor context for the release's commands
     * @param onOutcome receives the outcome, exactly once
     */
    RetryingRelease newHolderRelease(OwnedKey owned, Duration keyLife, Duration leaveFor, ContextView context,
            Consumer<Outcome> onOutcome) {
        return new RetryingRelease(Reason.HOLDER, owned, keyLife, leaveFor, context, onOutcome);
    }

    /**
     * Starts a release that no caller waits for. If the release has to be given up, the failure is logged and reported
     * to the listeners.
     */
    void releaseInBackground(OwnedKey owned, Duration keyLife, ContextView context) {
        unfinishedBackgroundReleases.incrementAndGet();
        new RetryingRelease(Reason.CLEAN_UP, owned, keyLife, Duration.ZERO, context, outcome -> {
            if (outcome != Outcome.UNANSWERED) {
                unfinishedBackgroundReleases.decrementAndGet();
            } else {
                String key = owned.key().name();
                logGivenUp(key);
                signals.runHereOrOffload(owned.key(),
                        () -> signals.listener().releaseFailed(owned.options().name(), key));
            }
        }).sendOrEnqueue();
    }

    private void logGivenUp(String key) {
        if (shutdown.isTerminated()) {
            // The library has shut down. It reports all unfinished background releases in a single warning, so log this
            // one only at debug level.
            LOG.debug("Closing leaves the lock {} to its expiry", WireText.shown(key));
        } else {
            unfinishedBackgroundReleases.decrementAndGet();
            givenUpWarning.warnOrCountForSummary(key);
        }
    }

    void flushUnreleasedLockWarnings() {
        givenUpWarning.logSummaryAndStopTimer();
        int unfinishedCount = unfinishedBackgroundReleases.get();
        if (unfinishedCount > 0) {
            LOG.warn("Locks that could not be released within closeTimeout are left to their expiry: {} in all",
                    unfinishedCount);
        }
    }

    /**
     * The release of one key. It is retried until Redis confirms that it ran, the key has expired, or the
     * {@code ReactiveRedisLocks} has finished closing.
     */
    final class RetryingRelease extends ShutdownPhaseTracker.PendingOperation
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
        /**
         * The queue in which the next retry of this release must wait, because Redis rejected the last try with an
         * error reply. The queue limits the rate of retries. The field is {@code null} if the last try got no error
         * reply.
         */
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

        void sendOrEnqueue() {
            if (ended != 0) {
                return;
            }
            // This release was sent before, and that command is still unanswered. Sending it again now would only queue
            // a second command behind the first.
            if (copyInFlight) {
                scheduleRetryOrGiveUp();
                return;
            }
            RetryQueue rateLimitedQueue = reason == Reason.PRECAUTIONARY_REPEAT
                    ? throttle.findRateLimitedQueue(store.serverOf(owned.key())) : null;
            if (rateLimitedQueue != null) {
                // Redis has already confirmed this release, and it is sent again only as a precaution. The server is
                // rate-limiting commands, so the repeat may be queued for seconds. Mark it as done now, so that the
                // library's shutdown does not wait for it.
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
                    // Do not keep the holder waiting: report now that Redis has not answered. Retries go on in the
                    // background.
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
                throttle.creditQueuesForUnthrottledRelease(store.serverOf(owned.key()));
            }
            replay.recordRelease(owned, startNanos + keyRetention.toNanos(), startNanos + maxKeyLifetime.toNanos());
            signals.outages().onSuccess(CallKind.RENEW_OR_RELEASE, owned.key().name());
            onReply.accept(owned.key().onTheWire());
            if (owned.copyMayFollow()) {
                schedulePrecautionaryRepeat();
            }
            finish(Outcome.of(answer.reply(), answer.resent() || earlierCopyMayHaveRun));
        }

        @Override
        public void onError(Throwable failure) {
            signals.outages().onFailure(CallKind.RENEW_OR_RELEASE, owned.key().name(), failure);
            if (!(failure instanceof StoreFailure storeFailure) || shouldGiveUp()) {
                giveUp();
                return;
            }
            Throwable errorReply = storeFailure.isTimeout() ? null : storeFailure.getCause();
            retryQueue = errorReply == null ? null
                    : throttle.assignRetryQueueAfterRejection(store.serverOf(owned.key()),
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
         * Starts a timer that reports {@code UNANSWERED} to the holder if Redis has not confirmed the release within
         * one command timeout of its start. The timer is started only when the first try has failed, because until then
         * that try's own timeout limits the holder's wait.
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

        /**
         * Schedules a second release, in case an acquire command that was delayed on an old socket runs after the first
         * release and takes the key again. The outcome of the second release is ignored, because the first has already
         * had a reply.
         */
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
