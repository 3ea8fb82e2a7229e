package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.callbacks.SafeListener;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.operator.Subscriptions;
import io.redislock.reactor.internal.releasing.ReleaseSender;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.store.SharedKeyCommandBatcher;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.work.CallContext;
import java.time.Duration;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.atomic.AtomicIntegerFieldUpdater;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.concurrent.Queues;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * The extensions of one lease, by hand and by renewal. One is in flight at a time, and none is sent after the release.
 * One thread at a time takes the next step, so what is sent has an order:
 *
 * <pre>
 *   extend   -- sent -------- answered, next
 *   extend      waits ------- sent -----------
 *   release                             . the one in flight is given up, waiting ones emit false, release sent
 * </pre>
 */
final class Extensions {

    private static final AtomicIntegerFieldUpdater<Extensions> STEPS =
            AtomicIntegerFieldUpdater.newUpdater(Extensions.class, "steps");
    private static final Optional<LockLoss> CLOSED = Optional.of(LockLoss.CLOSED);

    private final HeldLeaseState held;
    private final LeaseExpiryAndMaxHoldTimer time;
    private final LockStore store;
    private final SharedKeyCommandBatcher batches;
    private final ReleaseSender releases;
    private final CallbackThreadChooser signals;
    private final SafeListener listener;
    private final Duration fencingRetention;
    private final Queue<Extension> waiting = Queues.<Extension>unboundedMultiproducer().get();
    private volatile int steps;
    private volatile @Nullable Extension inFlight;
    private volatile @Nullable Runnable thenRelease;
    /** Changes whenever the expiry is set by the owner value. */
    private volatile @Nullable Object expirySet;
    /** Until when an extension may keep the key alive, by the local clock, even if its reply was lost. */
    private volatile long keyEndNanos;

    Extensions(HeldLeaseState held, LeaseExpiryAndMaxHoldTimer time, LockStore store, SharedKeyCommandBatcher batches,
            ReleaseSender releases, CallbackThreadChooser signals, SafeListener listener, Duration fencingRetention) {
        this.held = held;
        this.time = time;
        this.store = store;
        this.batches = batches;
        this.releases = releases;
        this.signals = signals;
        this.listener = listener;
        this.fencingRetention = fencingRetention;
        this.keyEndNanos = held.clock().nanoTime();
    }

    /**
     * What an acquisition or extension needs for its fencing token; {@code null} if it has none. The last token is kept
     * for at least twice the longest time that the lease may last, so that it outlives the lease. A leader has no such
     * limit, and relies on its renewals to keep the token.
     */
    static @Nullable Fencing fencing(LockOptions options, Duration expiry, long token, Duration retention,
            ContextView acquisition) {
        if (!options.isFenced()) {
            return null;
        }
        Duration longest = (BareRenewal.appliesTo(options, acquisition) ? options.aroundWork() : options).maxHold()
                .filter(maxHold -> maxHold.compareTo(expiry) > 0 && !CallContext.of(acquisition).isForLeaderTerm())
                .orElse(expiry);
        return new Fencing(token, Durations.max(longest.multipliedBy(2), retention));
    }

    /** How long the key may live from now on, by its expiry or by an extension that was sent. */
    Duration keyMayLiveFor() {
        Duration extended = Duration.ofNanos(keyEndNanos - held.clock().nanoTime());
        return Durations.max(extended, held.options().expiry());
    }

    /**
     * An extension, requested when the step is started. Its outcome is whether the lease is still held, or a
     * {@link io.redislock.LockUnavailableException}.
     *
     * <p>A reply that comes after the timeout still counts while the lease is held, because the new deadline is counted
     * from before the sending.
     *
     * @param awaitLateReply whether the outcome waits for such a late reply. A renewal must: it would only send another
     *     copy, which queues up behind the first, and an overloaded server would answer none of them in time.
     */
    SubscribedFirst.Step<Boolean> extend(Duration expiry, Duration timeout, boolean awaitLateReply,
            ContextView context) {
        Extension extension = new Extension(expiry, timeout, awaitLateReply, context);
        return new SubscribedFirst.Step<>(extension.outcome.asMono(), () -> {
            waiting.add(extension);
            step();
        });
    }

    /** Gives up all extensions, then runs the release. No extension is sent after it. */
    void stop(Runnable release) {
        thenRelease = release;
        step();
    }

    /** The expiry was set by the owner value, which may have undone an extension that waits for replicas. */
    void expirySet() {
        expirySet = new Object();
    }

    private void step() {
        if (STEPS.getAndIncrement(this) != 0) {
            return;
        }
        int done = 1;
        do {
            try {
                next();
            } catch (Throwable thrown) {
                // A fatal error from a subscriber. The extensions that wait must go on all the same.
                steps = 0;
                if (thenRelease != null || !waiting.isEmpty()) {
                    step();
                }
                throw thrown;
            }
            done = STEPS.addAndGet(this, -done);
        } while (done != 0);
    }

    private void next() {
        Runnable release = thenRelease;
        if (release != null) {
            giveUpAll();
            thenRelease = null;
            release.run();
        } else if (inFlight == null) {
            Extension next = waiting.poll();
            if (next != null) {
                inFlight = next;
                next.send();
            }
        }
    }

    private void giveUpAll() {
        Extension current = inFlight;
        if (current != null) {
            current.giveUp();
            inFlight = null; // a later extension finds the lease released
        }
        for (Extension next = waiting.poll(); next != null; next = waiting.poll()) {
            next.outcome.tryEmitValue(false);
        }
    }

    private void suspect(Throwable failure) {
        listener.outages().onFailure(CallKind.RENEW_OR_RELEASE, held.key(), failure);
        if (held.lease().suspect()) {
            LOCK_LOG.warn("The lock {} is suspect: it could not be extended and ends in {} ms unless that succeeds",
                    WireText.shown(held.key()), held.lease().remaining().toMillis());
            signals.runOffTimerThread(() -> {
                if (held.lease().isHeld()) { // no event follows the end
                    listener.suspect(held.options().name(), held.key());
                }
            });
        }
    }

    private final class Extension {

        private final Duration expiry;
        private final Duration timeout;
        private final boolean awaitLateReply;
        private final ContextView context;
        private final Sinks.One<Boolean> outcome = Sinks.one();
        private @Nullable Disposable call;

        Extension(Duration expiry, Duration timeout, boolean awaitLateReply, ContextView context) {
            this.expiry = expiry;
            this.timeout = timeout;
            this.awaitLateReply = awaitLateReply;
            this.context = context;
        }

        void send() {
            if (!held.lease().isHeld()) {
                end(() -> outcome.tryEmitValue(false));
                return;
            }
            Validity ifDone = Validity.ofCommandSentNow(held.clock(), expiry);
            StoreFailure unreachable = store.unreachable(held.ownedKey().key(), timeout);
            if (unreachable != null) {
                failed(unreachable, ifDone);
                return;
            }
            long endNanos = held.clock().nanoTime() + expiry.toNanos();
            if (endNanos - keyEndNanos > 0) {
                keyEndNanos = endNanos;
            }
            Fencing fencing = fencing(held.options(), expiry, held.fencingToken(), fencingRetention, held.context());
            ReplicaWait replicas = replicaWait();
            Mono<OwnedReply> replied = prolong(fencing)
                    .flatMap(answer -> counted(answer, () -> replicas.awaitAcrossReconnects(answer, expiry, fencing)));
            call = Subscriptions.untilDisposed(replied.contextWrite(context),
                    reply -> end(() -> outcome.tryEmitValue(decide(reply, ifDone))),
                    failure -> failed(failure, ifDone), Context.empty());
        }

        /** A renewal in a batch cannot be withdrawn, so it could undo a release that leaves the lease for a while. */
        private Mono<Answer<OwnedReply>> prolong(@Nullable Fencing fencing) {
            OwnedKey ours = held.ownedKey();
            return awaitLateReply && time.keyLifetimeAfterRelease().toMillis() <= 0
                    ? batches.renew(ours.key(), ours.value(), expiry, fencing, timeout)
                    : store.prolong(ours.key(), ours.value(), expiry, fencing, timeout);
        }

        private ReplicaWait replicaWait() {
            return new ReplicaWait(store, held.clock(), signals, listener, held.ownedKey(), timeout);
        }

        /** Emits the reply that counts, once any required replicas have the extension. */
        private Mono<OwnedReply> counted(Answer<?> answer, Supplier<Mono<OwnedReply>> replicated) {
            if (!RequiredReplicas.areRequiredBy(held.options()) || answer.reply() != OwnedReply.DONE
                    || !held.lease().isHeld()) {
                return Mono.just((OwnedReply) answer.reply());
            }
            Object before = expirySet;
            return replicated.get()
                    .flatMap(reply -> expirySet == before ? Mono.just(reply) : Mono.<OwnedReply>error(
                            StoreFailure.outcomeUnknown("its expiry was set by value during the extension", null)))
                    .onErrorReturn(failure -> !held.lease().isHeld(), OwnedReply.DONE); // the key is to be released
        }

        /** Cancels the call, so that nothing more is sent for it: the source of a missing script, for instance. */
        void giveUp() {
            if (call != null) {
                call.dispose();
            }
            outcome.tryEmitValue(false);
        }

        private boolean decide(OwnedReply reply, Validity ifDone) {
            switch (reply) {
                case DONE -> {
                    if (held.lease().extended(ifDone)) {
                        time.refreshHolderNote();
                        listener.outages().onSuccess(CallKind.RENEW_OR_RELEASE, held.key());
                        signals.runOffTimerThread(() -> listener.extended(held.options().name(), held.key()));
                        return true;
                    }
                    if (held.lease().state() == LockState.LOST && !held.lease().loss().equals(CLOSED)) {
                        // The server has prolonged it in vain. Closing keeps the key for work that still runs.
                        releases.releaseInBackground(held.ownedKey(), expiry, context);
                    }
                    return false;
                }
                case ABSENT -> held.lease().lose(LockLoss.DELETED);
                case OTHER -> held.lease().lose(LockLoss.TAKEN_OVER);
            }
            return false;
        }

        private void failed(Throwable failure, Validity ifDone) {
            end(() -> {
                suspect(failure);
                if (failure instanceof StoreFailure unanswered && unanswered.outcomeUnknown()) {
                    if (!awaitLateReply || unanswered.isStranded()) {
                        fail(failure);
                    }
                    // No longer in flight, so it must send nothing that could follow the release.
                    unanswered.lateReply()
                            .flatMap(late -> counted(late, () -> replicaWait().awaitOrFailOnReconnect(late)))
                            .subscribe(late -> outcome.tryEmitValue(decide(late, ifDone)), this::fail);
                    Mono.firstWithSignal(unanswered.lateReply(), unanswered.over()).switchIfEmpty(Mono.error(failure))
                            .subscribe(null, this::fail); // the command is over without a reply
                } else {
                    fail(failure);
                }
            });
        }

        private void fail(Throwable failure) {
            outcome.tryEmitError(failure instanceof StoreFailure
                    ? Unavailable.unavailable(held.ownedKey().key(), failure) : failure);
        }

        private void end(Runnable signal) {
            try {
                signal.run();
            } finally {
                if (inFlight == this) {
                    inFlight = null;
                }
                step();
            }
        }
    }
}
