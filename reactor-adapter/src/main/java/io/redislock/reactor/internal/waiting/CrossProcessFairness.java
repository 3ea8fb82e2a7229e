package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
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
 * <li>A {@link ProcessQueueNode} is this process's place in the queue (rule 7). The process joins once it knows that
 *     others want the key ({@link CrossProcessContentionState}), and leaves when it has acquired the key.
 * <li>A {@link WaitingWriterMark} bars new readers (rule 10). A key has room for only one mark, so a process sets it
 *     only while it is first in the queue.
 * </ul>
 */
final class CrossProcessFairness {

    private static final int MAX_LOST_RACES = 4;

    private final LockEntry entry;
    private @Nullable ProcessQueueNode node;
    private @Nullable ProcessQueueNode placeholderNode;
    private int lostRaces;
    private long losingSinceNanos;
    /** Null unless the first waiter is a writer that has found the key held by readers. */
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

    /** Returns {@link Nanos#NEVER} while this process has to wait for its turn. */
    long earliestAttemptNanos(Waiter first, long now) {
        if (isFirstInQueue() || !mustQueue(first, now)) {
            return entry.turn.fairnessPauseEndNanos();
        }
        // A process learns its position only from Redis's reply, which may be slow. Until then, a waiter that has
        // already waited for a retry delay may send an attempt when it is due. A new waiter may not, or a caller that
        // takes the lock in a loop would always jump the queue by acquiring before it learned its position.
        return first.isAwaiting() && first.hasRetried() && !isNodeInState(ProcessQueueNode.State.BEHIND) ? now
                : Nanos.NEVER;
    }

    /**
     * A candidate for leader always queues, or a former leader would take the lock again before it noticed the other
     * candidates.
     */
    private boolean mustQueue(Waiter first, long now) {
        return first.isLeaderCandidate() || entry.turn.mustQueue(first.sharing(), first.startNanos, now);
    }

    /** A process without a node counts as first, because it must still send attempts when no queue is available. */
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
     * Updates the node and the mark to suit the first waiter, or removes both if there is none. Returns the time at
     * which the mark must be renewed, or {@link Nanos#NEVER}.
     */
    long updateQueueNodeAndWriterMark(@Nullable Waiter first, long now) {
        // Remove the mark before leaving the queue. A later removal could delete the mark of the next process.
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

    private void forgetWriterMark() {
        if (writerMark != null) {
            writerMark.nextRenewalNanos = Nanos.NEVER;
            writerMark = null;
        }
    }

    void onKeyAcquired(Waiter waiter, long attemptNanos, boolean roomLeft, long now) {
        if (!waiter.sharing().isShared()) {
            // The acquisition has overwritten the mark, so no command is needed to remove it.
            forgetWriterMark();
        }
        entry.turn.recordAcquisition(isQueued(), attemptNanos, roomLeft, now);
        leaveQueue();
    }

    void onBusyReply(Waiter waiter, AcquireReply reply, AttemptPacer pacer, long now) {
        if (reply.detail() == AcquireReply.Detail.READERS) {
            onWriterBlockedByReaders(waiter);
        } else if (!waiter.sharing().isShared() && writerMark != null
                && !writerMark.wasSetAfter(pacer.lastAttemptNanos())) {
            // Another writer has acquired the key, which overwrote the mark.
            forgetWriterMark();
        }
        if (!pacer.wasAttemptedWhileHeldLocally()) {
            entry.turn.onHeldByOtherProcess();
        }
        if (pacer.didLastAttemptFollowChange() && isNodeInState(ProcessQueueNode.State.FIRST)) {
            onRaceLost(waiter, now);
        }
    }

    /**
     * Counts a race that this process lost although it was first in the queue. If that keeps happening, the queue has
     * probably split: a node in the middle has expired, and the process behind it also believes that it is first.
     *
     * <p>As a repair, this process adds a second node at the end of the queue. Each rival leaves the queue when it gets
     * the lock, and can rejoin only behind that node. So this process soon has no rivals left.
     */
    private void onRaceLost(Waiter first, long now) {
        if (lostRaces++ == 0) {
            losingSinceNanos = now;
        }
        // Lost races are tolerated for a while, because other processes need time to discover the queue.
        if (lostRaces >= MAX_LOST_RACES && now - losingSinceNanos > CrossProcessContentionState.RETENTION_NANOS) {
            // Keep the original node too, because this may be a false alarm: a renewal looks just like a new holder.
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
     * The mark is an entry with a reserved owner value in the key's list of readers, and the script admits no reader
     * while it exists. Once the last real reader has left, a writer can acquire the key, which overwrites the mark.
     */
    private final class WaitingWriterMark {

        /** If the writer's process dies, readers are barred for at most this long. */
        private static final Duration TTL = Duration.ofMillis(1500);
        /** Each renewal of the mark also removes the expired leases of readers that have died. */
        private static final Duration RENEWAL_INTERVAL = TTL.dividedBy(3);

        private final LockKey key;
        private final Context context;
        private volatile long nextRenewalNanos = Nanos.NEVER;

        WaitingWriterMark(Waiter writer) {
            this.key = writer.key().with(SharingMode.READERS);
            this.context = writer.subscriberContext();
        }

        boolean isSet() {
            return nextRenewalNanos != Nanos.NEVER;
        }

        /**
         * If the mark was set or renewed after a command was sent, the reply cannot show whether the mark still exists.
         */
        boolean wasSetAfter(long nanos) {
            return isSet() && nextRenewalNanos - RENEWAL_INTERVAL.toNanos() > nanos;
        }

        void setOrRenewIfDue(long now) {
            if (!isSet() || now >= nextRenewalNanos) {
                nextRenewalNanos = Nanos.addCapped(now, RENEWAL_INTERVAL);
                entry.steps.send(this::sendMark);
            }
        }

        void remove() {
            if (isSet()) {
                nextRenewalNanos = Nanos.NEVER;
                entry.steps.send(this::sendRemoval);
            }
        }

        /**
         * Runs outside the monitor, so another thread may have sent the removal or the writer's acquisition first. The
         * mark would then bar readers until it expired.
         */
        private void sendMark() {
            sendAndNotifyLocalWaiters(entry.environment.store().take(key, SharingMode.WAITING_WRITER_OWNER, TTL, TTL));
            if (!isSet()) {
                sendRemoval();
            }
        }

        private void sendRemoval() {
            sendAndNotifyLocalWaiters(entry.environment.store().release(key, SharingMode.WAITING_WRITER_OWNER, TTL));
        }

        /** Tracking does not report a change to the connection that made it, so this method tells the entry itself. */
        private void sendAndNotifyLocalWaiters(Mono<?> command) {
            if (entry.environment.store().unreachable(key, TTL) == null) {
                ShutdownPhaseTracker.PendingOperation pending = entry.environment.shutdown().delayClose();
                command.contextWrite(context).onErrorComplete()
                        .subscribe(reply -> entry.changed(), null, pending::markDone);
            }
        }
    }
}
