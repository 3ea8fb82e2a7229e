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
import java.time.Duration;
import java.util.concurrent.RejectedExecutionException;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.util.context.Context;

/**
 * One acquire command for a key, with an owner value and a validity of its own. It belongs to the {@link LockEntry}:
 * when the waiter that it was made for has left, the next one may get its lock.
 */
final class Attempt implements CoreSubscriber<Answer<AcquireReply>> {

    private final LockEntry entry;
    private final Waiter waiter;
    private final Duration timeout;
    private final OwnerToken token;
    private final Validity validity;
    private boolean expired;

    /** @param timeout how long the waiter still waits for an answer */
    Attempt(LockEntry entry, Waiter waiter, Duration timeout) {
        LockEnvironment environment = waiter.environment();
        this.entry = entry;
        this.waiter = waiter;
        this.timeout = timeout;
        this.token = environment.tokens().next();
        this.validity = Validity.ofCommandSentNow(environment.clock(), waiter.options().expiry());
    }

    void send() {
        try {
            LockOptions options = waiter.options();
            LockEnvironment.send(environment().store().acquire(waiter.key(), token, options.expiry(),
                    environment().fencing(options, options.expiry(), AcquireReply.NO_FENCING_TOKEN), timeout), this);
        } catch (RejectedExecutionException shutDown) { // there are no timers any more
            onError(shutDown);
        }
    }

    /** The waiter that the attempt was made for. */
    Waiter waiter() {
        return waiter;
    }

    /** Whether a lease that it gives would be over already. */
    boolean isOver() {
        return validity.isOver(environment().clock());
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
        OwnedKey acquired = new OwnedKey(waiter.key(), token.value(), holder.options(), answer.resent());
        return new HeldLease(environment(), acquired, validity, answer.reply().fencingToken());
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
        return new OwnedKey(waiter.key(), token.value(), waiter.options(), copyMayFollow);
    }

    private LockEnvironment environment() {
        return waiter.environment();
    }

    /** Reports to the entry how a command ends that had no answer in time. */
    void observe(StoreFailure unanswered) {
        unanswered.lateReply().subscribe(late -> entry.answered(this, new Answer<>((AcquireReply) late, true)));
        unanswered.over().subscribe(null, null, () -> entry.over(this));
    }

    @Override
    public void onSubscribe(Subscription subscription) {
        subscription.request(Long.MAX_VALUE);
    }

    @Override
    public void onNext(Answer<AcquireReply> answer) {
        entry.answered(this, answer);
    }

    @Override
    public void onError(Throwable failure) {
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
