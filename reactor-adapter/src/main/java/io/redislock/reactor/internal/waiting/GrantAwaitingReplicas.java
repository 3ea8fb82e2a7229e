package io.redislock.reactor.internal.waiting;

import io.redislock.LockLoss;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.operator.Subscriptions;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * Withholds an acquired lease from its caller until the replicas have acknowledged it, and releases the lease if they
 * do not. An acknowledgment, a failure, a loss and a cancellation can race, and only the first decides the outcome.
 *
 * <p>During this wait, the {@link LockEntry} already treats the attempt as finished and the lease as held. Otherwise,
 * slow replicas would look like a primary that does not reply: the attempt would count as in flight, and the key's
 * other waiters would time out.
 */
final class GrantAwaitingReplicas {

    private final AcquireCall caller;
    private final HeldLease lease;
    private final AtomicBoolean outcomeClaimed = new AtomicBoolean();
    private final Disposable.Swap acknowledgementSubscription = Disposables.swap();
    private final Disposable.Swap lossSubscription = Disposables.swap();

    GrantAwaitingReplicas(AcquireCall caller, HeldLease lease) {
        this.caller = caller;
        this.lease = lease;
    }

    /** The {@code timeout} is what remains of the caller's command timeout. */
    void awaitAcknowledgement(Answer<?> answer, Duration timeout) {
        caller.grantAwaitingReplicas = this;
        if (caller.isCancelled()) {
            cancelAndRelease();
            return;
        }
        Duration remaining = lease.lease().remaining();
        lossSubscription.update(lease.lost().subscribe(reason -> failIfUndecided(lossError(reason))));
        Duration waitLimit = remaining.compareTo(timeout) < 0 ? remaining : timeout;
        // It is enough to confirm the owner value: a replica that has it also has the expiry and the fencing token.
        Mono<OwnedReply> acknowledged = lease.leases().newReplicaWait(lease.ownedKey(), waitLimit)
                .awaitAcrossReconnects(answer, Duration.ZERO, null);
        acknowledgementSubscription.update(Subscriptions.untilDisposed(acknowledged, this::deliverOrFailGrant,
                this::failIfUndecided, caller.subscriberContext()));
    }

    private void deliverOrFailGrant(OwnedReply reply) {
        if (!tryClaimOutcome()) {
            return;
        }
        if (reply != OwnedReply.DONE) {
            releaseAndFail(lossError(reply == OwnedReply.ABSENT ? LockLoss.DELETED : LockLoss.TAKEN_OVER));
        } else if (lease.tryMarkReplicated()) {
            caller.signalAcquired(lease);
        } else {
            releaseAndFail(lossError(lease.loss().orElse(LockLoss.CLOSED)));
        }
    }

    private Throwable lossError(LockLoss reason) {
        return reason == LockLoss.CLOSED ? Unavailable.closed(caller.key()) : StoreFailure.outcomeUnknown(
                "it was lost (" + reason + ") before the replicas acknowledged it", null);
    }

    private void failIfUndecided(Throwable failure) {
        if (tryClaimOutcome()) {
            releaseAndFail(failure);
        }
    }

    private void releaseAndFail(Throwable failure) {
        lease.releaseNow(caller.subscriberContext());
        caller.signalUnavailable(failure);
    }

    void cancelAndRelease() {
        if (tryClaimOutcome()) {
            lease.releaseNow(caller.subscriberContext());
            caller.reportAbandoned();
        }
    }

    private boolean tryClaimOutcome() {
        if (outcomeClaimed.getAndSet(true)) {
            return false;
        }
        acknowledgementSubscription.dispose();
        lossSubscription.dispose();
        return true;
    }
}
