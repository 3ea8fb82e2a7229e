package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.holding.ShutdownPhaseTracker;
import io.redislock.reactor.internal.queue.CrossProcessContentionState;
import io.redislock.reactor.internal.queue.CrossProcessQueueManager;
import io.redislock.reactor.internal.queue.ProcessQueueNode;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * Makes this process's waiters for one key take turns with the waiters in other processes. Guarded by the monitor of
 * the key's {@link LockEntry}.
 *
 * <p><b>The problem.</b> A free key goes to the attempt that arrives first. That nearly always comes from the process
 * that has just released the key, so other processes could starve. A writer could starve too, because overlapping
 * readers never free the key.
 *
 * <p><b>The design.</b> {@link #updateQueueNodeAndWriterMark} maintains two hints in Redis. They affect only fairness:
 * the lock's key alone decides who holds the lock.
 * <ul>
 * <li>A {@link ProcessQueueNode} is this process's place in a queue of the processes that want the key. The process
 *     joins once it knows that others want the key ({@link CrossProcessContentionState}). It then waits until it is
 *     first, acquires the key, and leaves the queue.
 * <li>A {@link WaitingWriterMark} keeps new readers out while a writer waits. A key has room for only one such mark, so
 *     a process sets it only while it is first in the queue.
 * </ul>
 */
final class CrossProcessFairness {

    /**
     * How many times other processes must get the key out of turn before this process suspects that the queue for the
     * lock is broken. See {@link #countLostRaceAndRepairSplitQueue}.
     */
    private static final int MAX_LOST_RACES = 4;

    private final LockEntry entry;
    private @Nullable ProcessQueueNode node;
    private @Nullable ProcessQueueNode placeholderNode;
    private int lostRaces;
    private long losingSinceNanos;
    /**
     * A flag in Redis that keeps new readers out while a writer of this process waits for the key. Null unless the
     * first call in this process's wait queue is a writer that has found the key held by readers.
     */
    private @Nullable WaitingWriterMark writerMark;

    CrossProcessFairness(LockEntry entry) {
        this.entry = entry;
    }

    boolean isQueued() {
        return node != null;
    }

    boolean isWaitingForReaders() {
        return writerMark != null;
    }

    /**
     * Returns the earliest time at which this process may try to acquire the lock without being unfair to other
     * processes. Processes that want the same lock form a queue in Redis. The result is {@link Nanos#NEVER} while this
     * process has to wait for its turn in that queue.
     */
    long earliestAttemptNanos(Waiter first, long now) {
        if (isFirstInQueue() || !mustQueue(first, now)) {
            return entry.turn.fairnessPauseEndNanos();
        }
        // This process must wait for its turn in the queue of processes in Redis. After joining, it learns its position
        // only from Redis's reply, which may be slow. While the position is unknown:
        // - A call that has already waited for a retry delay may try for the lock when its retry is due.
        // - A new call must wait. Otherwise a caller that takes the lock in a loop would always jump the queue: each of
        //   its calls would rejoin the queue, and take the lock before learning the position.
        return first.isAwaiting() && first.hasRetried() && !isNodeInState(ProcessQueueNode.State.BEHIND) ? now
                : Nanos.NEVER;
    }

    /**
     * Returns whether this process must queue with the other processes that want the lock, and wait for its turn. A
     * candidate in a leader election must always queue. Otherwise a former leader would take the lock again before it
     * noticed the other candidates.
     */
    private boolean mustQueue(Waiter first, long now) {
        return first.isLeaderCandidate() || entry.turn.mustQueue(first.sharing(), first.startNanos, now);
    }

    /**
     * Returns whether this process is first in the queue of processes that wait for the lock. Also returns true if it
     * has not joined the queue: some servers cannot keep a queue, and the process must still be able to try for the
     * lock.
     */
    private boolean isFirstInQueue() {
        return node == null || isNodeInState(ProcessQueueNode.State.FIRST);
    }

    private boolean isNodeInState(ProcessQueueNode.State state) {
        return node != null && node.state() == state;
    }

    void joinQueueIfNeeded(Waiter first, long now) {
        if (node == null && mustQueue(first, now)) {
            node = joinQueue(first);
        }
    }

    private @Nullable ProcessQueueNode joinQueue(Waiter first) {
        ProcessQueueNode newNode = entry.environment.queues()
                .newNode(first.key().onTheWire(), first.rank(), first.subscriberContext(), entry.turn,
                        entry::decideAgain);
        if (newNode != null) {
            entry.steps.send(newNode::joinQueue);
        }
        return newNode;
    }

    /**
     * Updates two things in Redis to suit {@code first}, the call that is next in line for the key in this process. One
     * is this process's place in the queue of waiting processes. The other is the "writer mark", a short-lived entry in
     * the lock's key that keeps new readers out while a writer waits. If {@code first} is null, no call is waiting, and
     * both are removed. Returns the time at which the writer mark must be renewed, or {@link Nanos#NEVER}.
     */
    long updateQueueNodeAndWriterMark(@Nullable Waiter first, long now) {
        // A waiting writer keeps new readers out with a mark in Redis. Remove this process's mark before leaving the
        // queue. A key has only one mark, so a later removal could delete the mark of the next process in line.
        updateWriterMark(first, now);
        CrossProcessContentionState contention = entry.turn;
        if (first == null || node != null && node.semaphorePermitLimit() != first.rank()) {
            leaveQueue();
        } else if (node == null && first.mayWait(now) && contention.isQueueProbeDue(first.sharing(), now)) {
            contention.onQueueProbeSent(now);
            CrossProcessQueueManager queues = entry.environment.queues();
            entry.steps.send(() -> queues.probeForQueue(first.key().onTheWire(), first.subscriberContext(),
                    contention));
        }
        return writerMark == null ? Nanos.NEVER : writerMark.nextRenewalNanos;
    }

    private void updateWriterMark(@Nullable Waiter first, long now) {
        if (first == null || first.sharing().isShared()) {
            if (writerMark != null) {
                writerMark.remove();
                writerMark = null;
            }
            return;
        }
        if (entry.holders.hasReaders()) {
            onWriterBlockedByReaders(first);
        }
        if (writerMark != null && (writerMark.isSet() || first.hasWaited())) {
            node = node == null ? joinQueue(first) : node;
            if (isFirstInQueue()) {
                writerMark.setOrRenewIfDue(now);
            } else {
                writerMark.remove();
            }
        }
    }

    private void onWriterBlockedByReaders(Waiter writer) {
        if (writerMark == null) {
            writerMark = new WaitingWriterMark(writer);
        }
    }

    void recordAcquisitionAndLeaveQueue(Waiter waiter, long attemptNanos, boolean roomLeft, long now) {
        if (!waiter.sharing().isShared()) {
            // A waiting writer may store a mark in the lock's key to keep new readers out. Acquiring the lock has
            // overwritten the key, including that mark, so no command is needed to remove it.
            writerMark = null;
        }
        entry.turn.recordAcquisitionAndStartTimeSlice(isQueued(), attemptNanos, roomLeft, now);
        leaveQueue();
    }

    /**
     * Records what a "busy" reply reveals: that readers are blocking a writer, or that another process holds the key.
     * Also counts the times that this process was first in the queue of processes, but another process got the key.
     *
     * @param pacer tells when and why the acquire command was sent
     */
    void recordContentionFromBusyReply(Waiter waiter, AcquireReply reply, AttemptPacer pacer, long now) {
        if (reply.detail() == AcquireReply.Detail.READERS) {
            onWriterBlockedByReaders(waiter);
        } else if (!waiter.sharing().isShared() && writerMark != null
                && !writerMark.wasSetAfter(pacer.lastAttemptNanos())) {
            // Forget the mark that this process put in the key to keep new readers out. The reply shows that another
            // writer has acquired the key, which overwrote the mark.
            writerMark = null;
        }
        if (!pacer.wasAttemptedWhileHeldLocally()) {
            entry.turn.onHeldByOtherProcess();
        }
        if (pacer.didLastAttemptFollowChange() && isNodeInState(ProcessQueueNode.State.FIRST)) {
            countLostRaceAndRepairSplitQueue(waiter, now);
        }
    }

    /**
     * Counts one occasion on which this process was first in the queue for the lock, but another process got the lock.
     * If that keeps happening, this method assumes that the queue has split, and repairs it.
     *
     * <p>Each process watches only the queue entry directly ahead of its own. If an entry in the middle expires, the
     * process behind that entry wrongly believes that it is first. Two processes are then "first", and compete for the
     * lock.
     *
     * <p>As a repair, this process keeps its place, and adds a second entry at the very end of the queue. Each
     * competitor leaves the queue when it gets the lock, and can rejoin only at the end. There it has to wait behind
     * the second entry. So this process soon has no competitors left, and gets the lock.
     */
    private void countLostRaceAndRepairSplitQueue(Waiter first, long now) {
        if (lostRaces++ == 0) {
            losingSinceNanos = now;
        }
        // Tolerate it for a while if other processes get the lock out of turn, because they need time to discover the
        // queue.
        if (lostRaces >= MAX_LOST_RACES && now - losingSinceNanos > CrossProcessContentionState.RETENTION_NANOS) {
            // Other processes seem to keep overtaking this process, so add a second entry at the back of the queue to
            // make them wait. Keep the original place too, because this may be a false alarm: a holder that renews its
            // lock looks just like a new holder.
            replaceOrRemoveExtraNode(joinQueue(first));
        }
    }

    private void replaceOrRemoveExtraNode(@Nullable ProcessQueueNode next) {
        if (placeholderNode != null) {
            entry.steps.send(placeholderNode::leaveQueue);
        }
        placeholderNode = next;
        lostRaces = 0;
    }

    void rereadPredecessorIfQueued() {
        if (node != null) {
            entry.steps.send(node::rereadPredecessorUnlessThrottled);
        }
    }

    void leaveQueue() {
        replaceOrRemoveExtraNode(null);
        if (node != null) {
            entry.steps.send(node::leaveQueue);
            node = null;
        }
    }

    /**
     * A mark in the lock's Redis key that keeps new readers out while a writer waits. The mark is an entry with a
     * reserved name in the key's list of readers. The script that admits readers admits none while that entry exists.
     *
     * <p>The writer's process gives the mark a short expiry, and keeps renewing it. Once the last real reader has left,
     * a writer can acquire the lock, which overwrites the mark.
     *
     * <p>A failure to set or remove the mark affects only fairness, never mutual exclusion.
     */
    private final class WaitingWriterMark {

        /**
         * The time to live of the entry in Redis by which a waiting writer keeps new readers out. If the writer's
         * process dies, readers are kept out for at most this long.
         */
        private static final Duration TTL = Duration.ofMillis(1500);
        /**
         * How often a waiting writer renews the short lease by which it keeps new readers out. Each renewal also
         * removes the expired leases of readers that have died.
         */
        private static final Duration RENEWAL_INTERVAL = TTL.dividedBy(3);

        private final LockKey key;
        private final Context context;
        /**
         * The time at which to renew the mark in Redis that keeps new readers out while a writer waits. It is
         * {@link Nanos#NEVER} while the mark is not set.
         */
        private long nextRenewalNanos = Nanos.NEVER;

        WaitingWriterMark(Waiter writer) {
            this.key = writer.key().with(SharingMode.READERS);
            this.context = writer.subscriberContext();
        }

        boolean isSet() {
            return nextRenewalNanos != Nanos.NEVER;
        }

        /**
         * Returns whether this mark, which keeps new readers out while a writer waits, was set or renewed after the
         * given time. If so, the reply to a command sent at that time cannot show whether the mark is still in Redis.
         */
        boolean wasSetAfter(long nanos) {
            return isSet() && nextRenewalNanos - RENEWAL_INTERVAL.toNanos() > nanos;
        }

        void setOrRenewIfDue(long now) {
            if (!isSet() || now >= nextRenewalNanos) {
                nextRenewalNanos = Nanos.addCapped(now, RENEWAL_INTERVAL);
                entry.steps.send(() -> sendAndNotifyLocalWaiters(entry.environment.store()
                        .take(key, SharingMode.WAITING_WRITER_OWNER, TTL, TTL)));
            }
        }

        void remove() {
            if (isSet()) {
                nextRenewalNanos = Nanos.NEVER;
                entry.steps.send(() -> sendAndNotifyLocalWaiters(entry.environment.store()
                        .release(key, SharingMode.WAITING_WRITER_OWNER, TTL)));
            }
        }

        /**
         * Sends a command that sets or removes the mark (the entry in the lock's key that keeps new readers out while a
         * writer waits). After the reply, tells the {@link LockEntry} that the key has changed, so that the waiters in
         * this process can react. Redis would not tell them: its client tracking does not report a change to the
         * connection that made it.
         */
        private void sendAndNotifyLocalWaiters(Mono<?> command) {
            if (entry.environment.store().unreachable(key, TTL) == null) {
                ShutdownPhaseTracker.PendingOperation pending = entry.environment.shutdown().delayClose();
                command.contextWrite(context).onErrorComplete()
                        .subscribe(reply -> entry.changed(), null, pending::markDone);
            }
        }
    }
}
