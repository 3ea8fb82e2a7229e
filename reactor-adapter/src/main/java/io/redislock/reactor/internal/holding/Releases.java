package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.holding.RefusedReleases.Line;
import io.redislock.reactor.internal.holding.RefusedReleases.Urgency;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.Outages.Call;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.time.Time;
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
 * Releases keys. Each release is repeated until Redis answers or the key has expired anyway. It deletes the key only if
 * that holds the owner value, so one release too many does no harm. It cannot be cancelled, and closing waits for it. A
 * key that others must not get yet is not deleted: its expiry is set to the time that is left.
 *
 * <pre>
 *   sent ---- answered                                        outcome
 *   sent ---- no answer -- again -- one timeout -- answered   outcome UNANSWERED, the release goes on
 *   sent ---- no answer -- again ---- again ... key expired   given up
 * </pre>
 *
 * After an error reply, the next try waits for its turn among the {@link RefusedReleases}.
 *
 * <p>When a copy of the acquisition may still be under way on an old socket, the release is sent once more a little
 * later: such a copy was seen to run after the first release.
 *
 * <p>A failover can undo a release that was answered, so each is remembered for the {@link Replay}.
 */
public final class Releases {

    /** What is known about the key after a release. */
    public enum Outcome {

        /** The server deleted the key for us, or set its expiry. */
        DELETED(null),
        /** The key was certainly gone before. */
        ABSENT(LockLoss.DELETED),
        /** The key was certainly another owner's before. */
        OTHER(LockLoss.TAKEN_OVER),
        /** The key does not hold our value, but a copy of the release may have deleted it. */
        UNCONFIRMED(null),
        /** There was no answer in time. */
        UNANSWERED(null);

        private final @Nullable LockLoss loss;

        Outcome(@Nullable LockLoss loss) {
            this.loss = loss;
        }

        /** The loss that it proves, if the deadline has not passed; {@code null} if it proves none. */
        @Nullable LockLoss loss() {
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
    private enum Kind {

        /** A holder releases its lock, and waits for the outcome. */
        HOLDER,
        /** An acquisition or extension has left a key without a holder, or may have. */
        CLEAN_UP,
        /** An answered release is sent again, in case a copy of the acquisition has run after it. */
        ONCE_MORE
    }

    /** A server soon reads what is left on an old socket, unless it is paused. */
    private static final Duration ONCE_MORE_AFTER = Duration.ofMillis(500);

    private static final LockOptions REPEATED = LockOptions.defaults()
            .retry(Long.MAX_VALUE, Duration.ofMillis(50)).maxRetryDelay(Duration.ofSeconds(1));

    private static final Log LOG = Log.of("io.redislock.reactor.Release");

    private final LockStore store;
    private final Batches batches;
    private final Time clock;
    private final Closing closing;
    private final Signals signals;
    /** These two tell the local waiters, and take the key as it is on the wire. */
    private final Consumer<String> onAnswered;
    private final Consumer<String> onGivenUp;
    private final Replay replay;
    private final RefusedReleases refused;
    private final SummedWarning givenUp;
    /** The background releases that are under way, or that closing has cut short. */
    private final AtomicInteger unfinished = new AtomicInteger();

    Releases(LockStore store, Batches batches, Time clock, Closing closing, Signals signals,
            Consumer<String> onAnswered, Consumer<String> onGivenUp, RefusedReleases refused, Replay replay) {
        this.store = store;
        this.batches = batches;
        this.clock = clock;
        this.closing = closing;
        this.signals = signals;
        this.onAnswered = onAnswered;
        this.onGivenUp = onGivenUp;
        this.replay = replay;
        this.refused = refused;
        this.givenUp = new SummedWarning(clock, LOG, "The lock {} could not be released and is left to its expiry",
                "{} more locks could not be released and are left to their expiry, the last being {}");
    }

    /**
     * A release that is yet to be started, and whose outcome is awaited for one command timeout at most.
     *
     * @param keyLife how long the key may live from now on: the limit for trying
     * @param leaveFor if positive, the key is not deleted, but left to expire after this time from now on
     * @param context what the commands see
     * @param onOutcome called once
     */
    Release awaited(OwnedKey owned, Duration keyLife, Duration leaveFor, ContextView context,
            Consumer<Outcome> onOutcome) {
        return new Release(Kind.HOLDER, owned, keyLife, leaveFor, context, onOutcome);
    }

    /** Starts a release that no caller waits for. If it is given up, that is logged and reported to the listener. */
    void inBackground(OwnedKey owned, Duration keyLife, ContextView context) {
        unfinished.incrementAndGet();
        new Release(Kind.CLEAN_UP, owned, keyLife, Duration.ZERO, context, outcome -> {
            if (outcome != Outcome.UNANSWERED) {
                unfinished.decrementAndGet();
            } else {
                String key = owned.key().name();
                logGivenUp(key);
                signals.signal(owned.key(), () -> signals.listener().releaseFailed(owned.options().name(), key));
            }
        }).start();
    }

    private void logGivenUp(String key) {
        if (closing.isOver()) { // close() warns of all these at once
            LOG.debug("Closing leaves the lock {} to its expiry", WireText.shown(key));
        } else {
            unfinished.decrementAndGet();
            givenUp.warn(key);
        }
    }

    void close() {
        givenUp.close();
        int left = unfinished.get();
        if (left > 0) {
            LOG.warn("Locks that could not be released within closeTimeout are left to their expiry: {} in all", left);
        }
    }

    final class Release extends Closing.Pending implements CoreSubscriber<Answer<OwnedReply>>, RefusedReleases.Waiting {

        private static final AtomicIntegerFieldUpdater<Release> REPORTED =
                AtomicIntegerFieldUpdater.newUpdater(Release.class, "reported");
        private static final AtomicIntegerFieldUpdater<Release> ENDED =
                AtomicIntegerFieldUpdater.newUpdater(Release.class, "ended");

        private final Kind kind;
        private final OwnedKey owned;
        private final Duration keyLife;
        private final Duration leaveFor;
        private final Context context;
        private final Consumer<Outcome> onOutcome;
        private final long startNanos = clock.nanoTime();
        private volatile int reported;
        private volatile int ended;
        private volatile boolean copyInFlight;
        private long retries;
        private boolean earlierMayHaveRun;
        /** The line that paces its tries; {@code null} if they are not paced. */
        private @Nullable Line line;

        private Release(Kind kind, OwnedKey owned, Duration keyLife, Duration leaveFor, ContextView context,
                Consumer<Outcome> onOutcome) {
            super(closing);
            this.kind = kind;
            this.owned = owned;
            this.keyLife = keyLife;
            this.leaveFor = leaveFor;
            this.context = Context.of(context);
            this.onOutcome = onOutcome;
        }

        void start() {
            if (ended != 0) {
                return;
            }
            if (copyInFlight) { // another copy would only queue up behind the first
                tryLater();
                return;
            }
            Line limit = kind == Kind.ONCE_MORE ? refused.limitOf(store.serverOf(owned.key())) : null;
            if (limit != null) {
                done(); // closing does not wait seconds for the turn of a release that was answered before
            }
            Line turns = line == null ? limit : line;
            if (turns == null) {
                send();
            } else {
                turns.join(this);
            }
        }

        @Override
        public Urgency urgency() {
            return switch (kind) {
                case HOLDER -> Urgency.HOLDER;
                case CLEAN_UP -> owned.copyMayFollow() ? Urgency.MAYBE_ACQUIRED : Urgency.ACQUIRED;
                case ONCE_MORE -> Urgency.ANSWERED_BEFORE;
            };
        }

        @Override
        public void takeTurn(Line from) {
            line = from;
            if (isOver()) {
                giveUp();
            } else if (ended == 0) {
                send();
            }
        }

        private void send() {
            Duration timeout = owned.options().commandTimeout();
            StoreFailure unreachable = store.unreachable(owned.key(), timeout);
            if (unreachable != null) { // Lettuce would keep each command until it is connected again
                if (kind == Kind.HOLDER) {
                    report(Outcome.UNANSWERED); // the caller need not wait for the retries
                }
                onError(unreachable);
                return;
            }
            Batches.send(batches.releaseAfter(owned.key(), owned.value(), leaveFor.minus(elapsed()), timeout), this);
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
                return; // another copy was answered before
            }
            Line turns = line;
            if (turns != null) {
                turns.served(answer.reply() == OwnedReply.DONE);
            } else if (kind == Kind.HOLDER) {
                refused.callServed(store.serverOf(owned.key()));
            }
            replay.remember(owned, startNanos + leaveFor.toNanos(), startNanos + keyLife.toNanos());
            signals.outages().succeeded(Call.UPKEEP, owned.key().name());
            onAnswered.accept(owned.key().onTheWire());
            if (owned.copyMayFollow()) {
                onceMore();
            }
            end(Outcome.of(answer.reply(), answer.resent() || earlierMayHaveRun));
        }

        @Override
        public void onError(Throwable failure) {
            signals.outages().failed(Call.UPKEEP, owned.key().name(), failure);
            if (!(failure instanceof StoreFailure unanswered) || isOver()) {
                giveUp();
                return;
            }
            Throwable reply = unanswered.isTimeout() ? null : unanswered.getCause();
            line = reply == null ? null
                    : refused.refused(store.serverOf(owned.key()), String.valueOf(reply.getMessage()));
            earlierMayHaveRun |= unanswered.outcomeUnknown();
            unanswered.lateReply().subscribe(late -> onNext(new Answer<>((OwnedReply) late.reply(), late.resent())));
            if (unanswered.outcomeUnknown()) {
                copyInFlight = true;
                unanswered.over().subscribe(null, null, () -> copyInFlight = false);
            }
            if (retries == 0) {
                limitTheWait();
            }
            tryLater();
        }

        private void tryLater() {
            if (isOver()) {
                giveUp();
            } else {
                clock.schedule(this::start, Backoff.delay(clock, REPEATED, retries++));
            }
        }

        @Override
        public void onComplete() {
            // after the answer
        }

        @Override
        public boolean isOver() {
            return closing.isOver() || elapsed().compareTo(keyLife) >= 0;
        }

        /** The first try ends no later than its timeout, so no timer is needed before it has failed. */
        private void limitTheWait() {
            if (kind == Kind.HOLDER) {
                Duration left = owned.options().commandTimeout().minus(elapsed());
                if (left.isNegative() || left.isZero()) {
                    report(Outcome.UNANSWERED);
                } else {
                    clock.schedule(() -> report(Outcome.UNANSWERED), left);
                }
            }
        }

        /** The outcome of this second release is ignored: the first one was answered. */
        private void onceMore() {
            Release again = new Release(Kind.ONCE_MORE, owned.withoutCopy(), owned.options().expiry(),
                    leaveFor.minus(elapsed()), context, outcome -> { });
            clock.schedule(again::start, ONCE_MORE_AFTER);
        }

        private void giveUp() {
            if (!ENDED.compareAndSet(this, 0, 1)) {
                return;
            }
            onGivenUp.accept(owned.key().onTheWire());
            end(Outcome.UNANSWERED);
        }

        private void end(Outcome outcome) {
            report(outcome);
            done();
        }

        private void report(Outcome outcome) {
            if (REPORTED.compareAndSet(this, 0, 1)) {
                onOutcome.accept(outcome);
            }
        }

        private Duration elapsed() {
            return Duration.ofNanos(clock.nanoTime() - startNanos);
        }
    }
}
