package io.redislock.reactor.internal.waiting;

import io.redislock.LockOptions;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.LockEnvironment;
import io.redislock.reactor.internal.holding.OwnedKey;
import io.redislock.reactor.internal.holding.Release;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Ticket;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.RejectedExecutionException;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.util.context.Context;

/**
 * One acquire command for a key, with an owner value and a validity of its own. It belongs to the {@link LockEntry}:
 * when the waiter that it was made for has left, the next one may get its lock.
 */
final class Attempt extends Ticket implements CoreSubscriber<Answer<AcquireReply>> {

    private record Claim(OwnerToken token, Validity validity) {
    }

    private final LockEntry entry;
    private final Waiter waiter;
    /** Absent while the command waits for the window, so that waiting takes nothing from the lease. */
    private @Nullable Claim claim;
    private boolean expired;

    /** @param timeout how long the waiter still waits for an answer */
    Attempt(LockEntry entry, Waiter waiter, Duration timeout) {
        super(timeout);
        this.entry = entry;
        this.waiter = waiter;
    }

    @Override
    protected void send(Duration timeout) {
        try {
            LockOptions options = waiter.options();
            OwnerToken token = environment().tokens().next();
            claim = new Claim(token, Validity.ofCommandSentNow(environment().clock(), options.expiry()));
            LockEnvironment.send(environment().store().acquire(waiter.key(), token, options.expiry(),
                    environment().fencing(options, options.expiry(), AcquireReply.NO_FENCING_TOKEN), timeout), this);
        } catch (RejectedExecutionException shutDown) { // there are no timers any more
            onError(shutDown);
        }
    }

    @Override
    protected void notSent(Throwable failure) {
        entry.failed(this, failure);
    }

    private Claim claim() {
        return Objects.requireNonNull(claim, "sent");
    }

    /** The waiter that the attempt was made for. */
    Waiter waiter() {
        return waiter;
    }

    /** Whether a lease that it gives would be over already. */
    boolean isOver() {
        return claim().validity.isOver(environment().clock());
    }

    /** The command timeout of the waiter has ended, and the command is still in flight. */
    void expire() {
        expired = true;
    }

    boolean isExpired() {
        return expired;
    }

    /** The acquired lock, as a lease of the given waiter. */
    HeldLease lease(Waiter holder, Answer<AcquireReply> answer) {
        OwnedKey acquired = new OwnedKey(waiter.key(), claim().token.value(), holder.options(), answer.resent());
        return new HeldLease(environment(), acquired, claim().validity, answer.reply().fencingToken());
    }

    /** Releases the key that it has acquired, or may have. */
    void release(boolean copyMayFollow) {
        Release.inBackground(environment(), owned(copyMayFollow), waiter.options().expiry(), currentContext()).start();
    }

    /** Releases the key that it may have acquired although it failed. */
    void cleanUpAfter(Throwable failure) {
        if (failure instanceof StoreFailure store) {
            environment().closing().whenOver(store, () -> release(true));
        }
    }

    private OwnedKey owned(boolean copyMayFollow) {
        return new OwnedKey(waiter.key(), claim().token.value(), waiter.options(), copyMayFollow);
    }

    private LockEnvironment environment() {
        return waiter.environment();
    }

    /** Reports to the entry how a command ends that had no answer in time. */
    void observe(StoreFailure unanswered) {
        unanswered.lateReply().subscribe(late ->
                entry.answered(this, new Answer<>((AcquireReply) late.reply(), late.resent())));
        unanswered.over().subscribe(null, null, () -> entry.over(this));
    }

    @Override
    public void onSubscribe(Subscription subscription) {
        subscription.request(Long.MAX_VALUE);
    }

    @Override
    public void onNext(Answer<AcquireReply> answer) {
        leave();
        entry.answered(this, answer);
    }

    @Override
    public void onError(Throwable failure) {
        leave(failure);
        entry.failed(this, failure);
    }

    @Override
    public void onComplete() {
        // after the answer
    }

    @Override
    public Context currentContext() {
        return waiter.context();
    }
}
