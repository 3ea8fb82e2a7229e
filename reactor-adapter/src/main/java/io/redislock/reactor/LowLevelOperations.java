package io.redislock.reactor;

import io.redislock.LockOptions;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.closing.DrainHold;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.holding.LeaseServices;
import io.redislock.reactor.internal.holding.ReplicaWait;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel.PlainSource;
import io.redislock.reactor.internal.overload.AdmissionControl.CallOrigin;
import io.redislock.reactor.internal.overload.SingleCommandCall;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.usingwhen.UsingWhenLocksToRelease;
import io.redislock.reactor.internal.waiting.LockTable;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
import io.redislock.reactor.internal.work.LeaderTerm;
import io.redislock.reactor.internal.work.SubscriberChain;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/** The operations with an owner value that the caller chooses. */
record LowLevelOperations(LockStore store, TimeSource clock, ShutdownPhaseTracker closing,
        CallbackThreadChooser signals, @Nullable Scheduler scheduler, OutageReporter outages, LeaseServices leases,
        LockTable table, LockOptions defaults) {

    Mono<Boolean> take(LockKey key, String value, Duration expiry) {
        return signals.publishOrReleaseIfCancelled(key, () -> new Taking(key, value, expiry));
    }

    /**
     * Several callers may share a value. So the key is released only after a reply that says "taken": without one, the
     * release could delete another caller's lock.
     */
    private final class Taking implements MonoDiscardOnCancel.Source<Boolean> {

        private final LockKey key;
        private final String value;
        private final Duration expiry;
        private volatile @Nullable SingleCommandCall<Answer<TakeReply>> call;
        private volatile boolean cancelled;

        Taking(LockKey key, String value, Duration expiry) {
            this.key = key;
            this.value = value;
            this.expiry = expiry;
        }

        @Override
        public Mono<Boolean> run() {
            return SubscriberChain.defer(subscriber -> closing.usingWhens()
                    .tryAdmit(subscriber.currentContext(), subscriber)
                    ? take().contextWrite(CallContext::asAwaitedByRunningWork) : take());
        }

        private Mono<Boolean> take() {
            return Mono.deferContextual(context -> reported(CallKind.WRITE, key, sentAfterHoldBack(context, null))
                    .doOnNext(answer -> leases.excludeValueFromReplay(key, value))
                    .map(answer -> taken(key, answer))
                    .onErrorMap(StoreFailure.class, failure -> {
                        failure.lateReply()
                                .filter(late -> late.reply() == TakeReply.TAKEN)
                                .contextWrite(context)
                                .subscribe(late -> releaseTaken(key, value, expiry, context));
                        // so that closing waits for the late reply
                        closing.cleanUpWhenSettled(failure, () -> { });
                        return Unavailable.unavailable(key, failure);
                    }));
        }

        /** @param patience how much longer further hold-backs may last; {@code null} before the first */
        private Mono<Answer<TakeReply>> sentAfterHoldBack(ContextView context, @Nullable Supplier<Duration> patience) {
            long startNanos = clock.nanoTime();
            return sent(context).onErrorResume(StoreFailure.class, failure -> {
                Duration left = store.holdBackLeft(key, failure, () -> clock.nanoTime() - startNanos);
                if (left == null || patience != null && left.compareTo(patience.get()) > 0) {
                    return Mono.error(failure);
                }
                Supplier<Duration> next = patience != null ? patience
                        : clock.startCountdown(left.plus(defaults.commandTimeout()));
                return Mono.delay(left, clock.timerScheduler())
                        .flatMap(due -> !cancelled ? sentAfterHoldBack(context, next)
                                : failure.outcomeUnknown() ? Mono.error(failure) : Mono.empty())
                        .map(answer -> new Answer<>(answer.reply(), answer.resent() || failure.outcomeUnknown(),
                                answer.origin()))
                        .onErrorMap(later -> failure.outcomeUnknown()
                                && later instanceof StoreFailure known && !known.outcomeUnknown(), later -> failure);
            });
        }

        private Mono<Answer<TakeReply>> sent(ContextView context) {
            SingleCommandCall<Answer<TakeReply>> attempt =
                    new SingleCommandCall<>(defaults, left -> ifOpen(key, store::unreachableForAcquisition,
                            store.take(key, value, expiry, left)));
            call = attempt;
            leases.excludeValueFromReplay(key, value);
            CallContext caller = CallContext.of(context);
            boolean nested = DrainHold.beginIfPresent(context, closing, scheduler)
                    || caller.isInsideRunningWork();
            return closing.mustRejectAcquisition(nested)
                    ? refusal(key, nested ? null : caller.enclosingRunningScope(), context)
                    : attempt.admitAndSend(table.admission(), key,
                            CallOrigin.ofAcquisition(nested || caller.hasAdmissionPriority()),
                            needsReplicas(context) ? this::replicated : (command, within) -> command);
        }

        /** Waits no longer than the key lasts: after that, the release could hit another caller with this value. */
        private Mono<Answer<TakeReply>> replicated(Mono<Answer<TakeReply>> command, Duration within) {
            Validity validity = Validity.ofCommandSentNow(clock, expiry);
            Supplier<Duration> left = clock.startCountdown(Collections.min(List.of(within, validity.remaining(clock))));
            return command.flatMap(answer -> answer.reply() != TakeReply.TAKEN ? Mono.just(answer)
                    : Mono.deferContextual(context -> {
                        ShutdownPhaseTracker.PendingOperation pending = closing.delayClose();
                        return replicaWait(key, value, left.get())
                                // after a reconnect, an equal value may be another caller's
                                .awaitOrFailOnReconnect(answer)
                                .doOnError(failure -> releaseTaken(key, value, expiry, context))
                                .doFinally(signal -> pending.markDone())
                                .thenReturn(answer);
                    }));
        }

        @Override
        public void cancelled() {
            cancelled = true;
            Optional.ofNullable(call).ifPresent(SingleCommandCall::withdrawIfQueued);
        }

        @Override
        public void abandon(Boolean taken, ContextView context) {
            if (taken) {
                releaseTaken(key, value, expiry, context);
            }
        }
    }

    private <T> Mono<T> refusal(LockKey key, @Nullable LeaderTerm term, ContextView context) {
        Throwable closed = Unavailable.closed(key);
        return term == null ? Mono.error(closed)
                : UsingWhenLocksToRelease.abortEnclosingAcquisitionsNow(context,
                        closing.failAfterLeaderTerm(term, closed));
    }

    /** Releases in the background a key that was certainly taken. */
    void releaseTaken(LockKey key, String value, Duration expiry, ContextView context) {
        leases.releaseInBackground(OwnedKey.chosen(key, value, defaults), expiry, context);
    }

    private static boolean taken(LockKey key, Answer<TakeReply> answer) {
        if (answer.reply() == TakeReply.BUSY_WITH_EQUAL_VALUE && answer.resent()) {
            throw Unavailable.unavailable(key, "the command was sent again after a failure and found an equal value, "
                    + "which its first copy may have set, or another caller", true);
        }
        return answer.reply() == TakeReply.TAKEN;
    }

    /** A cancel does not stop the release. */
    Mono<Boolean> release(LockKey key, String value) {
        if (ExpectedLockDeletionMarker.isAnyOwnerMarker(value)) {
            return Mono.fromSupplier(() -> !closing.isClosed() && leases.trySubmitDeletion(key));
        }
        return signals.publishOrReleaseIfCancelled(key, () -> new PlainSource<>(releasing(key, value), () -> { }));
    }

    private Mono<Boolean> releasing(LockKey key, String value) {
        return reported(CallKind.RENEW_OR_RELEASE, key,
                ifOpen(key, store.release(key, value, defaults.commandTimeout())))
                .map(answer -> released(key, answer))
                .doOnNext(done -> changedHere(key, done))
                .onErrorMap(failure -> Unavailable.unavailable(key, failure));
    }

    private static boolean released(LockKey key, Answer<OwnedReply> answer) {
        if (answer.reply() != OwnedReply.DONE && answer.resent()) {
            throw Unavailable.unavailable(key, "the release was sent again after a failure and did not find its key, "
                    + "which its first copy may have deleted", true);
        }
        return answer.reply() == OwnedReply.DONE;
    }

    Mono<Boolean> extend(LockKey key, String value, Duration expiry) {
        Duration timeout = defaults.commandTimeout();
        Mono<Boolean> extension = Mono.deferContextual(context -> {
            leases.excludeValueFromReplay(key, value);
            Validity ifDone = Validity.ofCommandSentNow(clock, expiry);
            Supplier<Duration> left = clock.startCountdown(timeout);
            return store.extend(key, value, expiry, timeout).flatMap(answer -> {
                if (answer.reply() != OwnedReply.DONE) {
                    return Mono.just(false);
                }
                leases.excludeValueFromReplay(key, value);
                table.expirySet(key, value, ifDone);
                changedHere(key, true);
                return !needsReplicas(context) ? Mono.just(true) : replicaWait(key, value, left.get())
                        .awaitAcrossReconnects(answer, expiry, null).map(OwnedReply.DONE::equals);
            });
        });
        return signals.publishOnScheduler(key, reported(CallKind.RENEW_OR_RELEASE, key, ifOpen(key, extension))
                .onErrorMap(failure -> Unavailable.unavailable(key, failure)));
    }

    /** The keys of a single-flight cache only save work, so losing one does no harm. */
    private boolean needsReplicas(ContextView context) {
        return RequiredReplicas.areRequiredBy(defaults) && !ExpectedLockDeletionMarker.isMarked(context);
    }

    private ReplicaWait replicaWait(LockKey key, String value, Duration within) {
        return leases.newReplicaWait(OwnedKey.chosen(key, value, defaults), within);
    }

    /** Goes ahead of acquisitions that wait for the window, because health checks are queries. */
    Mono<String> query(LockKey key) {
        return signals.publishOrReleaseIfCancelled(key, () -> {
            SingleCommandCall<Answer<Optional<String>>> call = new SingleCommandCall<>(defaults,
                    left -> store.query(key, left));
            Mono<String> value = reported(CallKind.QUERY, key,
                    ifOpen(key, call.admitAndSend(table.admission(), key, CallOrigin.QUERY,
                            (command, left) -> command)))
                    .flatMap(answer -> Mono.justOrEmpty(answer.reply()))
                    .onErrorMap(failure -> Unavailable.unavailable(key, failure));
            return new PlainSource<>(value, call::withdrawIfQueued);
        });
    }

    /** The server does not report what this process writes itself. */
    private void changedHere(LockKey key, boolean done) {
        if (done) {
            table.changed(key.onTheWire());
        }
    }

    private <T> Mono<T> reported(CallKind kind, LockKey key, Mono<T> call) {
        return outages.recordOutcomeOf(kind, key.name(), call);
    }

    private <T> Mono<T> ifOpen(LockKey key, Mono<T> command) {
        return ifOpen(key, store::unreachable, command);
    }

    private <T> Mono<T> ifOpen(LockKey key, BiFunction<LockKey, Duration, @Nullable StoreFailure> outage,
            Mono<T> command) {
        return Mono.defer(() -> {
            if (closing.isClosed()) {
                return Mono.error(Unavailable.closed(key));
            }
            StoreFailure unreachable = outage.apply(key, defaults.commandTimeout());
            return unreachable == null ? command : Mono.error(unreachable);
        });
    }
}
