package io.redislock.reactor.internal.waiting;

import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.HolderRelease;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.queue.CrossProcessContentionState;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Unavailable;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.ObjIntConsumer;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;

/**
 * One key in this process. It routes each event to the key's {@link LocalKeyHolders}, its {@link KeyWaiters} and its
 * {@link CrossProcessContentionState}, and ends when it has no waiter, attempt or holder. Closing waits for that. The
 * rules that these classes cite are in {@code docs/architecture.md}.
 *
 * <p>An event changes the state under this object's monitor, for a few instructions that call no foreign code. Then
 * {@link KeyWaiters#runDueActions} finds out what to do now. The commands and signals that follow from it run after
 * that, outside the monitor, on the thread that brought the event.
 */
final class LockEntry extends ShutdownPhaseTracker.PendingOperation {

    private static final Disposable NO_TIMER = Disposables.disposed();

    final WaitEnvironment environment;
    final LocalKeyHolders holders = new LocalKeyHolders();
    final CrossProcessContentionState turn;
    /** What follows from the event that is being handled. */
    final Steps steps = new Steps();
    private final Map<String, LockEntry> table;
    private final String key;
    /** Absent while there is no waiter or attempt, which keeps a held lock small. */
    private @Nullable KeyWaiters waiting;
    private Disposable timer = NO_TIMER;
    private long timerNanos = Nanos.NEVER;

    /** @param table from which the entry removes itself when it ends */
    LockEntry(WaitEnvironment environment, Map<String, LockEntry> table, String key) {
        super(environment.shutdown());
        this.environment = environment;
        this.table = table;
        this.key = key;
        this.turn = environment.queues().takeContentionState(key, environment.nowNanos());
    }

    /** Whether the server reports when the key changes. */
    boolean isWatched() {
        return environment.store().isWatched(key);
    }

    // ---- callers --------------------------------------------------------------------------------------------------

    /** Returns false when the entry has ended: a new one must be used. */
    boolean join(Waiter waiter) {
        waiter.findUsingWhensIfDue();
        boolean joined = on(now -> {
            if (waiter.isCancelled()) {
                steps.then(waiter::reportAbandoned);
            } else if (waiter.isRejectedByClosing()) {
                steps.then(() -> waiter.signalUnavailable(Unavailable.closed(waiter.key())));
            } else if (holders.hasLockVersusSemaphoreConflict(waiter)) {
                steps.then(() -> waiter.signalUnavailable(waiter.incompatibleKindError()));
            } else {
                waiting = waiting == null ? new KeyWaiters(this) : waiting;
                waiting.addWaiter(waiter, now);
            }
        });
        if (joined && waiter.findUsingWhensIfDue()) {
            dismissWaiters(); // The drain has begun meanwhile, and may have passed this entry.
        }
        return joined;
    }

    /** The waiter leaves. An attempt in flight goes on. */
    void cancelled(Waiter waiter) {
        onWaiting((callers, now) -> {
            if (callers.waiters.remove(waiter)) {
                steps.then(waiter::reportAbandoned);
            }
        });
    }

    /** The locks are closing. An attempt in flight is awaited, and what it acquires is released. */
    void dismiss() {
        allWaiters().forEach(Waiter::findUsingWhens);
        dismissWaiters();
        if (environment.shutdown().isClosed()) {
            on(now -> holders.allLeases().forEach(holder -> steps.then(holder::close)));
        }
    }

    private void dismissWaiters() {
        onWaiting((callers, now) -> callers.waiters.all().stream().filter(Waiter::isRejectedByClosing)
                .forEach(callers::failWaiterAsClosed));
    }

    private synchronized List<Waiter> allWaiters() {
        return waiting == null ? List.of() : waiting.waiters.all();
    }

    // ---- holders --------------------------------------------------------------------------------------------------

    /**
     * The holder releases the lock after its work, of which nothing runs any more. The next waiter gets it under the
     * same lease if that is possible; else it is released on the server. Returns false when the entry has ended.
     */
    boolean workEnded(HolderRelease release) {
        return on(now -> {
            if (waiting == null || !turn.isWithinTimeSlice(now)
                    || !holders.tryHandOff(release, waiting.waiters, steps)) {
                steps.send(release::releaseKey);
            }
        });
    }

    void releaseSent(HeldLease lease) {
        on(now -> {
            holders.remove(lease);
            if (isRoomHere() && environment.store().mayHaveOtherClients()) {
                turn.startFairnessPauseIfDue(environment.queues().isQueueAvailable(key), now);
            }
            tell(AttemptPacer::onKeyMayBeFree);
        });
    }

    /**
     * A release by this process was answered. An attempt in flight was sent after it, so nothing is to be done. An
     * attempt that was answered already may have run before it, because the release had to be sent again.
     */
    void releaseAnswered() {
        onWaiting((callers, now) -> {
            if (isRoomHere() && !callers.hasOutstandingAttempt()) {
                callers.pacer.onKeyChanged();
            }
        });
    }

    void expirySet(String value, Validity validity) {
        on(now -> {
            HeldLease lease = holders.oldest();
            if (lease != null && lease.ownedKey().value().equals(value)) {
                steps.then(() -> lease.expirySet(validity));
            }
        });
    }

    void lost(HeldLease lease) {
        on(now -> {
            holders.removeLostLease(lease, steps);
            tell(AttemptPacer::onKeyMayBeFree);
        });
    }

    // ---- the server -----------------------------------------------------------------------------------------------

    /** Every acquisition comes through here, so it saves the second lambda of {@link #onWaiting}. */
    void answered(Attempt attempt, Answer<AcquireReply> answer) {
        on(now -> {
            if (waiting != null) {
                waiting.onReply(attempt, answer, now);
            }
        });
    }

    /** The key has changed. */
    void changed() {
        on(now -> {
            holders.checkOwnershipOfOldest(steps);
            tell(AttemptPacer::onKeyChanged);
        });
    }

    /** Changes may have been missed, or undone by a failover. */
    void mayHaveChanged() {
        on(now -> {
            holders.checkOwnershipOfAll(steps);
            tell(AttemptPacer::onKeyChanged);
        });
        queueChanged();
    }

    /** A key of the queue between processes has changed. */
    void queueChanged() {
        onWaiting((callers, now) -> callers.fairness.rereadPredecessorIfQueued());
    }

    /** The server no longer reports changes: waiters that relied on it follow their schedules again. */
    void unwatched() {
        onWaiting((callers, now) -> {
            callers.fairness.leaveQueue();
            callers.waiters.all().forEach(waiter -> callers.resumeRetriesIfNeeded(waiter, now));
        });
    }

    // ---- the monitor and the timer --------------------------------------------------------------------------------

    /** Shows the holder and the waiters. Only reads, and holds the monitor for no longer than an event does. */
    void inspect(Consumer<HeldLease> holding, ObjIntConsumer<Waiter> waited) {
        List<HeldLease> leases;
        Waiter first;
        int callers;
        synchronized (this) {
            leases = holders.allLeases();
            first = first();
            callers = waiters();
        }
        for (HeldLease lease : leases) {
            if (lease.lease().isHeld() && !lease.isAwaitingReplicas()) {
                holding.accept(lease);
            }
        }
        if (first != null) {
            waited.accept(first, callers);
        }
    }

    synchronized int waiters() {
        return waiting == null ? 0 : waiting.waiters.size();
    }

    private @Nullable Waiter first() {
        return waiting == null ? null : waiting.waiters.first();
    }

    /** Whether there is a waiter that the holders in this process do not keep out. */
    private boolean isRoomHere() {
        Waiter first = first();
        return first != null && !holders.isBusyFor(first);
    }

    private void tell(Consumer<AttemptPacer> event) {
        if (waiting != null) {
            event.accept(waiting.pacer);
        }
    }

    void decideAgain() {
        on(now -> { });
    }

    /** An event that matters only while there is a waiter or an attempt. */
    void onWaiting(ObjLongConsumer<KeyWaiters> event) {
        on(now -> {
            if (waiting != null) {
                event.accept(waiting, now);
            }
        });
    }

    private boolean on(LongConsumer event) {
        Steps following;
        ShutdownPhaseTracker.PendingOperation running;
        synchronized (this) {
            if (isDone()) {
                return false;
            }
            long now = environment.nowNanos();
            event.accept(now);
            if (waiting != null) {
                decide(waiting, now);
            }
            following = steps.take();
            running = environment.shutdown().delayClose(); // the entry may end here, before its last steps have run
            if (waiting == null && holders.oldest() == null) {
                environment.queues().saveContentionState(key, turn, now);
                table.remove(key, this);
                markDone();
            }
        }
        following.run();
        running.markDone();
        return true;
    }

    /** A timer that is too early is not moved: it is set again when it fires. */
    private void decide(KeyWaiters callers, long now) {
        long untilNanos = callers.runDueActions(now);
        if (first() == null && !callers.hasOutstandingAttempt()) {
            waiting = null;
            timer.dispose();
            timerNanos = Nanos.NEVER;
        } else if (first() != null && untilNanos < timerNanos) {
            timer.dispose();
            timerNanos = untilNanos;
            timer = environment.clock().schedule(() -> on(time -> timerNanos = Nanos.NEVER),
                    Duration.ofNanos(Math.max(0, untilNanos - now)));
        }
    }
}
