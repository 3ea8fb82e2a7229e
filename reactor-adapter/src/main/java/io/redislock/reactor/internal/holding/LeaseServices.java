package io.redislock.reactor.internal.holding;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.callbacks.SafeListener;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.releasing.CacheEvictionLoadLockDeleter;
import io.redislock.reactor.internal.releasing.FailoverReleaseReplay;
import io.redislock.reactor.internal.releasing.ReleaseRetryThrottle;
import io.redislock.reactor.internal.releasing.ReleaseSender;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.store.SharedKeyCommandBatcher;
import io.redislock.reactor.internal.time.AggregatedWarning;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import reactor.core.CoreSubscriber;
import reactor.util.context.ContextView;

/**
 * Sends attempts, and holds the collaborators that all leases use. A {@link HeldLease} refers to this one object
 * instead of to each collaborator, which keeps the lease small.
 */
public final class LeaseServices {

    final LockStore store;
    final OwnerTokens ownerTokens;
    final TimeSource clock;
    final ShutdownPhaseTracker shutdown;
    final CallbackThreadChooser signals;
    final SafeListener listener;
    final LocalWaitersLeaseListener events;
    final Duration fencingRetention;
    final Deadlines deadlines;
    final Deadlines expiryDeadlines;
    final SharedKeyCommandBatcher batcher;
    final ReleaseSender releaseSender;
    final HolderNoteWriter holderNotes;
    final AggregatedWarning unconfirmedReleaseWarning;
    final AggregatedWarning droppedHandleWarning;
    final AggregatedWarning droppedHandleExpiryWarning;
    public final AggregatedWarning nestedPermitWarning;
    private final FailoverReleaseReplay replay;
    private final CacheEvictionLoadLockDeleter evictor;

    /** @param fencingRetention the minimum time for which Redis keeps the last fencing token of a key */
    public LeaseServices(LockStore store, OwnerTokens ownerTokens, TimeSource clock, ShutdownPhaseTracker shutdown,
            CallbackThreadChooser signals, SafeListener listener, LocalWaitersLeaseListener events,
            HolderNoteWriter holderNotes, Duration fencingRetention) {
        this.store = store;
        this.ownerTokens = ownerTokens;
        this.clock = clock;
        this.shutdown = shutdown;
        this.signals = signals;
        this.listener = listener;
        this.events = events;
        this.holderNotes = holderNotes;
        this.fencingRetention = fencingRetention;
        this.deadlines = new Deadlines(clock);
        this.expiryDeadlines = new Deadlines(clock.withExpiryTimer());
        this.batcher = new SharedKeyCommandBatcher(store, deadlines);
        ReleaseRetryThrottle throttle = new ReleaseRetryThrottle(clock, shutdown);
        this.replay = new FailoverReleaseReplay(store, batcher, clock, shutdown, events::changed, throttle);
        this.releaseSender = new ReleaseSender(store, batcher, clock, shutdown, signals, listener,
                events::onReleaseReply, events::changed, throttle, replay);
        this.evictor = new CacheEvictionLoadLockDeleter(store, listener.outages(), events::changed, shutdown);
        this.unconfirmedReleaseWarning = new AggregatedWarning(clock,
                "The release of the lock {} was not confirmed in time",
                "The releases of {} more locks were not confirmed in time, the last being {}");
        this.droppedHandleWarning = new AggregatedWarning(clock,
                "The handle of the lock {} was garbage collected without a release, so its lease is no longer renewed. "
                        + "Use withLock, or take() if the lock is meant to expire or to pass to another process",
                "The handles of {} more locks were garbage collected without a release, the last being {}");
        this.droppedHandleExpiryWarning = new AggregatedWarning(clock,
                "The lock {} was lost: EXPIRED, because its handle was garbage collected",
                "{} more locks were lost: EXPIRED, because their handles were garbage collected, the last being {}");
        this.nestedPermitWarning = new AggregatedWarning(clock,
                "A call for the lock {} may wait for itself: all permits are taken, and the enclosing work holds one. "
                        + "Set reentrant() on the inner call to share that permit",
                "{} more calls have waited for a permit while their enclosing work held one, the last for the lock {}");
    }

    public List<OwnerToken> newOwnerTokens(int count) {
        return count == 1 ? List.of(ownerTokens.next()) : Stream.generate(ownerTokens::next).limit(count).toList();
    }

    /** Sends an attempt with one owner value for each requested lease. A shared key can grant several at once. */
    public void sendAcquisition(LockKey key, List<OwnerToken> owners, LockOptions options, Duration timeout,
            CoreSubscriber<Answer<AcquireReply>> subscriber) {
        Fencing fencing = Extensions.fencing(options, options.expiry(), AcquireReply.NO_FENCING_TOKEN,
                fencingRetention, subscriber.currentContext());
        // If it were sent later, a waiting deletion would remove the lock that this attempt acquires.
        evictor.sendWaitingDeletion(key);
        SharedKeyCommandBatcher.subscribeInCallerContext(batcher.acquire(key, owners, options.expiry(), fencing,
                timeout),
                subscriber);
    }

    /** See {@link CacheEvictionLoadLockDeleter#trySubmitDeletion}. */
    public boolean trySubmitDeletion(LockKey key) {
        return evictor.trySubmitDeletion(key);
    }

    public void releaseInBackground(OwnedKey owned, Duration keyLife, ContextView context) {
        releaseSender.releaseInBackground(owned, keyLife, context);
    }

    public void replayReleases(Predicate<String> keysOnTheWire) {
        replay.startReplay(keysOnTheWire);
    }

    /**
     * Keeps a replay from deleting a lock that the application takes with an owner value that was used before. Call
     * this method twice for each acquisition or extension whose value the application supplies:
     * <ul>
     *   <li>Before sending the command, so that no repeated release is sent right behind it.
     *   <li>After the reply, because a release is recorded only once Redis answers it, which may be after the first
     *       call.
     * </ul>
     */
    public void excludeValueFromReplay(LockKey key, String value) {
        if (ownerTokens.mayHaveMade(value)) {
            replay.excludeFromReplay(key, value);
        }
    }

    /** The timeout starts with this call. */
    public ReplicaWait newReplicaWait(OwnedKey owned, Duration timeout) {
        return new ReplicaWait(store, clock, signals, listener, owned, timeout);
    }

    /** Ends the replay too. Timeouts that are already set still fire, and each timer stops after its last one. */
    public void stopTimersAndFlushWarnings() {
        deadlines.close();
        expiryDeadlines.close();
        replay.close();
        releaseSender.flushUnreleasedLockWarnings();
        Stream.of(unconfirmedReleaseWarning, droppedHandleWarning, droppedHandleExpiryWarning, nestedPermitWarning)
                .forEach(AggregatedWarning::logSummaryAndStopTimer);
    }
}
