package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockState;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.concurrent.Queues;
import reactor.util.context.ContextView;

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

    private final HeldLease held;
    private final Queue<Extension> waiting = Queues.<Extension>unboundedMultiproducer().get();
    private final AtomicInteger steps = new AtomicInteger();
    private volatile @Nullable Extension inFlight;
    private volatile @Nullable Runnable thenRelease;
    /** Changes whenever the expiry is set by the owner value. */
    private volatile @Nullable Object expirySet;

    Extensions(HeldLease held) {
        this.held = held;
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
        if (steps.getAndIncrement() != 0) {
            return;
        }
        int done = 1;
        do {
            try {
                next();
            } catch (Throwable thrown) {
                // A fatal error from a subscriber. The extensions that wait must go on all the same.
                steps.set(0);
                if (thenRelease != null || !waiting.isEmpty()) {
                    step();
                }
                throw thrown;
            }
            done = steps.addAndGet(-done);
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
            Validity ifDone = Validity.ofCommandSentNow(held.environment().clock(), expiry);
            StoreFailure unreachable = held.environment().store().unreachable(held.owned().key(), timeout);
            if (unreachable != null) {
                failed(unreachable, ifDone);
                return;
            }
            held.time().onExtending(expiry);
            Fencing fencing = held.environment().fencing(held.options(), expiry, held.fencingToken(), held.context());
            ReplicaWait replicas = replicaWait();
            call = prolong(fencing)
                    .flatMap(answer -> counted(answer, () -> replicas.acrossReconnects(answer, expiry, fencing)))
                    .contextWrite(context)
                    .subscribe(reply -> end(() -> outcome.tryEmitValue(decide(reply, ifDone))),
                            failure -> failed(failure, ifDone));
        }

        /** A renewal in a batch cannot be withdrawn, so it could undo a release that leaves the lease for a while. */
        private Mono<Answer<OwnedReply>> prolong(@Nullable Fencing fencing) {
            OwnedKey ours = held.owned();
            return awaitLateReply && held.time().leaveFor().toMillis() <= 0
                    ? held.environment().batches().renew(ours.key(), ours.value(), expiry, fencing, timeout)
                    : held.environment().store().prolong(ours.key(), ours.value(), expiry, fencing, timeout);
        }

        private ReplicaWait replicaWait() {
            return new ReplicaWait(held.environment(), held.owned(), timeout);
        }

        /** Emits the reply that counts, once any required replicas have the extension. */
        private Mono<OwnedReply> counted(Answer<?> answer, Supplier<Mono<OwnedReply>> replicated) {
            if (!RequiredReplicas.any(held.options()) || answer.reply() != OwnedReply.DONE || !held.lease().isHeld()) {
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
                        held.onExtended();
                        return true;
                    }
                    if (held.lease().state() == LockState.LOST) {
                        held.releaseProlonged(expiry, context);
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
                held.onExtensionFailed(failure);
                if (failure instanceof StoreFailure store && store.outcomeUnknown()) {
                    if (!awaitLateReply || store.isStranded()) {
                        fail(failure);
                    }
                    // No longer in flight, so it must send nothing that could follow the release.
                    store.lateReply().flatMap(late -> counted(late, () -> replicaWait().once(late)))
                            .subscribe(late -> outcome.tryEmitValue(decide(late, ifDone)), this::fail);
                    Mono.firstWithSignal(store.lateReply(), store.over()).switchIfEmpty(Mono.error(failure))
                            .subscribe(null, this::fail); // the command is over without a reply
                } else {
                    fail(failure);
                }
            });
        }

        private void fail(Throwable failure) {
            outcome.tryEmitError(failure instanceof StoreFailure
                    ? Unavailable.unavailable(held.owned().key(), failure) : failure);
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
