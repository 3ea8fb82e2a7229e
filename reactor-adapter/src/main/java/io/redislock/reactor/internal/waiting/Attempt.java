package io.redislock.reactor.internal.waiting;

import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.overload.QueuedCommand;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Durations;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.util.context.Context;

/**
 * One acquire command for a key, with an owner value and a validity of its own. It belongs to the {@link LockEntry}:
 * when the waiter that it was made for has left, the next one may get its lock. For a shared key it has an owner value
 * for each of several waiters.
 */
final class Attempt extends QueuedCommand implements CoreSubscriber<Answer<AcquireReply>> {

    private record Sent(List<OwnerToken> tokens, Validity validity, Duration timeout, long atNanos) {
    }

    /** The waiter that the attempt was made for. */
    final Waiter waiter;
    private final LockEntry entry;
    private final int leases;
    private final long madeNanos;
    /** Absent while the command waits for the window, so that waiting takes nothing from the lease. */
    private volatile @Nullable Sent sent;

    /**
     * @param leases how many to ask for
     * @param timeout how long the waiter still waits for an answer
     */
    Attempt(LockEntry entry, Waiter waiter, int leases, Duration timeout, long now) {
        super(timeout, waiter.endNanos() - now);
        this.madeNanos = now;
        this.entry = entry;
        this.waiter = waiter;
        this.leases = leases;
    }

    /** @param contended whether other calls or processes wait for its outcome too */
    void start(boolean contended) {
        entry.environment.admission().sendWhenAllowed(this, waiter.key(), waiter.admissionOrigin(), contended);
    }

    @Override
    protected void send(Duration timeout) {
        List<OwnerToken> tokens = waiter.leaseServices.newOwnerTokens(leases);
        sent = new Sent(tokens, Validity.ofCommandSentNow(entry.environment.clock(), waiter.options.expiry()),
                timeout, entry.environment.nowNanos());
        waiter.leaseServices.sendAcquisition(waiter.key(), tokens, waiter.options, timeout, this);
    }

    @Override
    protected void onNotSent(Throwable failure) {
        entry.onWaiting((waiting, now) -> waiting.failWaitersOfFailedAttempt(this, failure, now));
    }

    private Sent sent() {
        return Objects.requireNonNull(sent, "sent");
    }

    /** Whether a lease that it gives would be over already. */
    boolean isOver() {
        return sent().validity.isOver(entry.environment.clock());
    }

    /** How long it has waited for admission while Redis was prompt. */
    long localDelayNanos(long now) {
        Sent command = sent;
        return Math.max(0, (command == null ? now : command.atNanos) - madeNanos - serverSilenceNanosWhileQueued());
    }

    /** See {@code LockStore.holdBackLeft}. */
    @Nullable Duration holdBackLeft(Throwable failure) {
        return entry.environment.store().holdBackLeft(waiter.key(), failure,
                () -> entry.environment.nowNanos() - madeNanos);
    }

    /** The acquired lock, as a lease of the given waiter. */
    HeldLease lease(int index, Waiter holder, Answer<AcquireReply> answer) {
        OwnedKey acquired = owned(index, holder, answer.resent());
        return new HeldLease(waiter.leaseServices, acquired, sent().validity, answer.reply().fencingToken());
    }

    /** Gives the lease to its waiter, once the replicas that it wants have acknowledged it. */
    void deliver(HeldLease lease, Waiter holder, Answer<AcquireReply> answer) {
        if (!RequiredReplicas.areRequiredBy(holder.options)) {
            holder.signalAcquired(lease);
            return;
        }
        Duration sinceSent = Duration.ofNanos(entry.environment.nowNanos() - sent().atNanos);
        Duration left = holder == waiter ? sent().timeout.minus(sinceSent)
                : holder.options.commandTimeout().minus(Durations.min(sinceSent, holder.timeWaited()));
        new GrantAwaitingReplicas(holder, lease).awaitAcknowledgement(answer, left);
    }

    /** Releases the key that it has acquired, or may have. */
    void releaseAll() {
        release(0, leases, true);
    }

    /** Releases the leases that no waiter got. An earlier copy of a command that was sent again may still run. */
    void releaseUnused(int used, Answer<AcquireReply> answer, Steps steps) {
        int acquired = answer.resent() ? leases : answer.reply().leases();
        if (used < acquired) {
            steps.send(() -> release(used, acquired, answer.resent()));
        }
    }

    private void release(int from, int to, boolean copyMayFollow) {
        for (int index = from; index < to; index++) {
            waiter.leaseServices.releaseInBackground(owned(index, waiter, copyMayFollow), waiter.options.expiry(),
                    currentContext());
        }
    }

    /** Releases the key that it may have acquired although it failed. */
    void cleanUpAfter(Throwable failure) {
        if (failure instanceof StoreFailure store) {
            entry.environment.shutdown().cleanUpWhenSettled(store, this::releaseAll);
        }
    }

    private OwnedKey owned(int index, Waiter holder, boolean copyMayFollow) {
        return new OwnedKey(waiter.key(), sent().tokens.get(index).value(), holder.options, copyMayFollow);
    }

    /** Reports to the entry how a command ends that had no answer in time. */
    void observe(StoreFailure unanswered) {
        unanswered.lateReply().subscribe(late ->
                entry.answered(this, new Answer<>((AcquireReply) late.reply(), late.resent(), late.origin())));
        unanswered.over().subscribe(null, null,
                () -> entry.onWaiting((waiting, now) -> waiting.endAndReleaseTimedOutAttempt(this, now)));
    }

    @Override
    public void onSubscribe(Subscription subscription) {
        subscription.request(Long.MAX_VALUE);
    }

    @Override
    public void onNext(Answer<AcquireReply> answer) {
        if (!answer.reply().acquired() && !RequiredReplicas.areRequiredBy(waiter.options)) {
            // busy says nothing of replicas
            entry.environment.listener().outages().onSuccess(CallKind.ATTEMPT, waiter.key().name());
        }
        releaseSlotAfterReply();
        entry.answered(this, answer);
    }

    @Override
    public void onError(Throwable failure) {
        releaseSlotAfterFailure(failure);
        entry.onWaiting((waiting, now) -> waiting.failWaitersOfFailedAttempt(this, failure, now));
    }

    @Override
    public void onComplete() {
        // after the answer
    }

    @Override
    public Context currentContext() {
        return waiter.subscriberContext();
    }
}
