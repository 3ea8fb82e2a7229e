package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import java.time.Duration;

/**
 * Acquires one key for all the calls in this process that wait for it (the <i>waiters</i>). An instance exists while
 * the key has a waiter or an unanswered command.
 *
 * <p>A thousand waiters should not send a thousand commands. So only one command to acquire the key (an
 * {@link Attempt}) is outstanding at a time. This class sends that command for the first waiter in line, and uses the
 * reply to answer the other waiters too. For example, if the first waiter gets an exclusive lock, the answer for the
 * others is "busy".
 *
 * <p>Each waiter still has its own retry delay, wait limit and command timeout, as if it sent its own commands. A
 * waiter goes through these steps:
 * <ol>
 * <li>The waiter joins the line, and is at once due to try for the lock. This state is called {@code AWAITING}.
 * <li>This class answers the waiter with the lock, an error or "busy". The lock or an error ends the wait.
 * <li>After "busy", the waiter gives up if it has no time or retries left. Otherwise it sleeps until its retry delay or
 *     its wait limit ends. The waiter is then due again, and step 2 repeats.
 * </ol>
 * A sleeping waiter can also get the lock earlier, for example when the holder releases it.
 *
 * <p>A waiter should not hear "busy" about a key that it could have had. So this class normally reports "busy" only in
 * these cases:
 * <ul>
 * <li>This process holds the key.
 * <li>Another waiter is ahead in line.
 * <li>Redis has replied "busy" since the waiter joined the line.
 * <li>This process is letting other processes go first, and the waiter has time and retries left.
 * </ul>
 *
 * <p>The key's {@link LockEntry} receives events such as a new waiter, a reply from Redis or a timer that fires. After
 * each event, the entry calls {@link #runDueActions} while holding its monitor. So this class must not send commands or
 * signal subscribers directly. It adds those actions to a list ({@link Steps}), which runs after the monitor is
 * released.
 *
 * <p><b>Helpers.</b>
 * <ul>
 * <li>{@link WaitQueue} orders the waiters.
 * <li>{@link SingleAttemptPerKeyTracker} tracks the unanswered attempt and its timeouts.
 * <li>{@link AttemptPacer} decides when to try a busy key again, for example because the key has changed.
 * <li>{@link CrossProcessFairness} knows whether it is this process's turn among the processes that want the key.
 * <li>{@link LocalKeyHolders} lists this process's leases on the key.
 * </ul>
 * Times are on the scale that {@link Nanos} describes.
 */
final class KeyWaiters {

    final WaitQueue waiters = new WaitQueue();
    final AttemptPacer pacer = new AttemptPacer();
    final CrossProcessFairness fairness;
    private final LockEntry entry;
    private final LocalKeyHolders holders;
    private final Steps steps;
    private final SingleAttemptPerKeyTracker attemptTracker = new SingleAttemptPerKeyTracker();

    KeyWaiters(LockEntry entry) {
        this.entry = entry;
        this.holders = entry.holders;
        this.steps = entry.steps;
        this.fairness = new CrossProcessFairness(entry);
    }

    boolean hasOutstandingAttempt() {
        return attemptTracker.currentAttempt() != null;
    }

    void addWaiter(Waiter waiter, long now) {
        waiters.add(waiter);
        markWaiterDueForAttempt(waiter, now);
    }

    /**
     * Marks a waiting call as due to try for the lock. This method sends nothing to Redis; {@link #runDueActions}
     * decides later whether to send a command. A call becomes due when it arrives, after each retry delay, and when its
     * time limit expires.
     */
    private void markWaiterDueForAttempt(Waiter waiter, long now) {
        waiter.attemptDue(now);
        waiters.await(waiter);
        attemptTracker.includeInNextTimeoutCheck(waiter, now);
        if (waiter != waiters.first() && !entry.isWatched()) {
            pacer.requestPollUnlessRecentlyAttempted(waiter.options.retryDelay(), now);
        }
    }

    // ---- the decision ---------------------------------------------------------------------------------------------

    /**
     * Does everything that is due for this key's waiters. It marks the waiters whose time to retry has come, and
     * handles those that have waited too long for a reply from Redis. It then tries to acquire the key if that is
     * needed. Returns the time at which to call this method again, unless an event comes first.
     */
    long runDueActions(long now) {
        for (Waiter due = waiters.due(now); due != null; due = waiters.due(now)) {
            markWaiterDueForAttempt(due, now);
        }
        for (Waiter waiter : attemptTracker.collectTimedOutWaiters(waiters, now)) {
            if (attemptTracker.hasTimedOutBehindOthers(waiter)) {
                // This waiter timed out while Redis was replying to the attempts of the waiters ahead of it. So Redis
                // is reachable, and the waiter is told "the key is busy" instead of "Redis is unavailable".
                rescheduleOrRejectAsBusy(waiter, now);
            } else {
                String message = "Redis did not answer within " + waiter.options.commandTimeout().toMillis() + " ms";
                failWaiter(waiter, StoreFailure.of(message, null, attemptTracker.mayHaveAcquiredFor(waiter)));
            }
        }
        long nextNanos = startAttemptOrReportBusy(now);
        pacer.clearPollDue();
        return Math.min(nextNanos,
                Math.min(waiters.nextDueNanos(), attemptTracker.computeNextTimeoutCheckNanos(waiters)));
    }

    /**
     * Sends a command to acquire the key for the first waiting call, if such a command is due.
     *
     * <p>A command can be pointless, for example while this process itself holds the key. In that case, each waiting
     * call that is due to try for the key is told "busy" without a round trip to Redis.
     *
     * @return the time at which to run this method again
     */
    private long startAttemptOrReportBusy(long now) {
        while (true) {
            Waiter first = waiters.first();
            // Fail the first waiter if the library is shutting down and no longer accepts that call. Each waiter is
            // checked separately, because shutdown at first still accepts calls from code that already holds a lock.
            if (first != null && first.isRejectedByClosing()) {
                failWaiterAsClosed(first);
                continue;
            }
            // While a writer waits, it keeps new readers out with a short-lived mark in Redis. renewalNanos is the time
            // at which this process must renew its mark, or NEVER if it has set none.
            long renewalNanos = fairness.updateQueueNodeAndWriterMark(first, now);
            Attempt attempt = attemptTracker.currentAttempt();
            // Only one command to acquire the key may be outstanding. If no call wants the lock any more and the
            // command has not been sent yet, withdraw it.
            if (attempt != null) {
                if (first == null) {
                    steps.send(attempt::withdrawIfQueued);
                }
                return renewalNanos;
            }
            // No waiter is left, so there is nothing to acquire.
            if (first == null) {
                return renewalNanos;
            }
            long attemptNanos = planAttemptAndJoinProcessQueueIfNeeded(first, now);
            // The next attempt is due now.
            if (attemptNanos <= now) {
                startAttempt(first, now);
                return renewalNanos;
            }
            // The last attempt to acquire the key was inconclusive (for example, its command failed), so another
            // attempt follows in a moment. Let the waiting calls get the result of the new attempt, instead of telling
            // them "busy" now.
            if (attemptTracker.mustRepeatAttempt()) {
                return Math.min(renewalNanos, attemptNanos);
            }
            // The first waiter is due for an attempt, but none is sent: the key is known to be busy, or another process
            // goes first. So treat the waiter as if Redis had replied "busy".
            if (first.isAwaiting()) {
                rescheduleOrRejectAsBusy(first, now);
                continue;
            }
            // The first waiter has not got the key yet, and the other waiters must not overtake it. So those whose
            // retry is due are told "busy", normally without a command to Redis.
            for (Waiter behind; (behind = waiters.awaitingBehindFirst(Nanos.NEVER)) != null;) {
                // This process may be holding back its attempt to let other processes go first. Meanwhile a call
                // further back in this process's own line may run out of time, although a read lock or permit is free
                // for it. In that case, stop holding back and send the attempt for the first call in line. Redis can
                // grant several read locks or permits at once, so both calls may succeed.
                if (mustAttemptBeforeReportingBusy(behind, first, now)) {
                    startAttempt(first, now);
                    return renewalNanos;
                }
                rescheduleOrRejectAsBusy(behind, now);
            }
            resumeRetriesIfNeeded(first, now);
            return Math.min(renewalNanos, attemptNanos);
        }
    }

    /**
     * Returns when to next try to acquire the key for the first waiting caller. Processes that compete for a key take
     * turns, in the order of a queue in Redis. If this process has to wait for its turn, this method also adds it to
     * that queue.
     */
    private long planAttemptAndJoinProcessQueueIfNeeded(Waiter first, long now) {
        if (attemptTracker.mustRepeatAttempt()) {
            return attemptTracker.repeatAtNanos();
        }
        if (holders.isBusyFor(first)) {
            // Another call in this process holds the key, so Redis would normally just reply "busy". But that holder
            // may have lost the key without noticing. So when the waiter is due to try for the lock, send a command in
            // two cases:
            // - Redis sends no change notifications for this key, so nothing would report the loss.
            // - This is the waiter's first try. The application may have deleted the key and then made this call at
            //   once, before the notification of the deletion has arrived.
            boolean holderMayHaveLost = pacer.isRetryDue(first) && (!entry.isWatched() || !first.hasWaited());
            return holderMayHaveLost ? now : pacer.nextAttemptAfterChangeNanos(now);
        }
        if (!first.mayWait(now)) {
            // The waiter has run out of time or retries, so send its last attempt at once. Do so even if the key still
            // seems busy, or another process is ahead of this one in the queue for the lock.
            return now;
        }
        if (pacer.isRetryDue(first)) {
            // A waiting call is due to try for the key, so discard the remembered "busy" reply from Redis. Otherwise
            // that reply would postpone the next attempt until the key changes or expires. If other processes are
            // queued ahead for the key, the attempt is then sent as soon as they have had their turn.
            pacer.onKeyMayBeFree();
        }
        fairness.joinQueueIfNeeded(first, now);
        return Math.max(pacer.nextAttemptNanos(first.sharing(), now), fairness.earliestAttemptNanos(first, now));
    }

    /**
     * Returns whether to try once more to acquire the key, before a waiting call gives up with "busy". That call is not
     * first in line, but Redis can grant read locks or permits to several calls at once. The result is true if all of
     * these conditions hold:
     * <ul>
     * <li>The call has no waiting time or retries left.
     * <li>Both that call and the first call in line want a read lock or a permit.
     * <li>The key may be free for the first call: the holders in this process leave room for it, and this process is
     *     not relying on an earlier "busy" reply.
     * </ul>
     *
     * @param behind the call that may have to give up
     * @param first the first of the calls in this process that wait for the key
     */
    private boolean mustAttemptBeforeReportingBusy(Waiter behind, Waiter first, long now) {
        return !behind.mayWait(now) && first.sharing().isShared() && behind.sharing().isShared()
                && !pacer.isBusyFor(first.sharing()) && !holders.isBusyFor(first);
    }

    private void startAttempt(Waiter first, long now) {
        if (!first.isAwaiting()) {
            // Lock listeners are told how many attempts a call has made. That count normally rises when the call
            // starts, and each time it wakes up to retry. Here the call is still asleep, and an event such as a change
            // of the key has triggered an extra attempt. So count the extra attempt now.
            first.countAttempt();
        }
        pacer.onAttemptStarted(first.sharing(), holders.isBusyFor(first), now);
        Attempt attempt = attemptTracker.beginAttempt(entry, first, waiters, now);
        boolean contended = waiters.size() > 1 || fairness.isQueued();
        steps.send(() -> attempt.start(contended));
    }

    /**
     * Returns whether a waiting call can sleep through its retries, because they would send nothing to Redis. That
     * requires all of these conditions:
     * <ul>
     * <li>The call has no limit on retries. A call with such a limit must wake up to count them.
     * <li>Change notifications are active for the key, so this process need not poll.
     * <li>Another call in this process holds the key or is ahead in line.
     * </ul>
     */
    private boolean canSkipRetries(Waiter waiter) {
        return waiter.options.maxRetries() == Long.MAX_VALUE && entry.isWatched()
                && (waiter != waiters.first() || holders.isBusyFor(waiter));
    }

    /**
     * Restarts the retries of a waiting call if they were suspended and are needed again. For example, a call's retries
     * can be suspended while other calls are ahead of it, and resume when it becomes first in line.
     */
    void resumeRetriesIfNeeded(Waiter waiter, long now) {
        if (waiter.state == Waiter.State.IDLE && !canSkipRetries(waiter)) {
            waiters.schedule(waiter, now);
        }
    }

    // ---- replies --------------------------------------------------------------------------------------------------

    void applyReplyToWaiters(Attempt attempt, Answer<AcquireReply> answer, long now) {
        if (attempt != attemptTracker.currentAttempt()) {
            // The reply is too late: the attempt has been given up, and any leases that it acquired are being released.
            return;
        }
        Waiter requester = attempt.waiter;
        AcquireReply reply = answer.reply();
        int granted = grantLeasesToWaiters(attempt, answer);
        attempt.releaseUnused(granted, answer, steps);
        if (reply.acquired() && granted == 0) {
            // Redis granted the lock, but no waiting call received it. For example, the lock may have expired before
            // the reply arrived. So try again, but do not restart the waiting calls' command timeouts. Otherwise a call
            // would retry forever if its lock always expired before the reply.
            attemptTracker.scheduleRepeatWithoutRestartingTimeouts(now, now);
            return;
        }
        attemptTracker.onReply(now);
        if (reply.acquired()) {
            RoomForAnotherHolder capacity = RoomForAnotherHolder.afterGrant(reply, requester.sharing());
            fairness.recordAcquisitionAndLeaveQueue(requester, pacer.lastAttemptNanos(),
                    capacity == RoomForAnotherHolder.AVAILABLE, now);
            pacer.onAcquired();
            reportBusyToBlockedWaiters(requester, capacity, now);
        } else if (reply.detail() == AcquireReply.Detail.OTHER_KIND) {
            waiters.all().stream().filter(waiter -> waiter.sharing().isAllowedOnSameKeyAs(requester.sharing()))
                    .forEach(waiter -> failWaiter(waiter, waiter.incompatibleKindError()));
        } else {
            fairness.recordContentionFromBusyReply(requester, reply, pacer, now);
            pacer.recordBusyReply(reply.holderRemaining(), requester.options.retryDelay(),
                    requester.sharing().isShared() || fairness.isWaitingForReaders(), now);
            if (requester.state != Waiter.State.OUTSIDE && !requester.isAwaiting()) {
                // This call is sleeping until its next retry. Meanwhile an event, such as a change of the key,
                // triggered an extra attempt on its behalf, and Redis replied "busy". Report that attempt to the lock
                // listeners here, because the code below skips sleeping calls.
                requester.recordBusyAttemptForListeners(true);
                steps.then(requester::notifyListenersOfBusyAttempts);
            }
            // A "busy" reply with a remaining time of zero means that the key is free by now. So repeat even a call's
            // last attempt, instead of failing the call on a free key. The Redlock store, for example, gives this reply
            // when competing clients have split the servers and none has won.
            boolean freed = !requester.mayWait(now) && Duration.ZERO.equals(reply.holderRemaining());
            reportBusyToBlockedWaiters(requester, freed ? RoomForAnotherHolder.HOLDER_EXPIRED
                    : RoomForAnotherHolder.NONE, now);
        }
    }

    /**
     * Gives the leases that an attempt has acquired to waiting calls, and returns how many it gave out. One attempt can
     * acquire several leases, for read locks or permits. The first lease goes to the call for which the attempt was
     * made, if that call still waits. The others go to the next calls in line, up to the first call that wants
     * different options, such as another expiry.
     */
    private int grantLeasesToWaiters(Attempt attempt, Answer<AcquireReply> answer) {
        Waiter requester = attempt.waiter;
        for (int index = 0; index < answer.reply().leases(); index++) {
            Waiter waiter = requester.state == Waiter.State.OUTSIDE ? waiters.first() : requester;
            if (waiter == null || waiter.isRejectedByClosing() || attempt.isOver()
                    || waiter != requester && !HeldLease.serves(requester.options, waiter.options)) {
                return index;
            }
            HeldLease lease = attempt.lease(index, waiter, answer);
            holders.addAndDisplaceIncompatibleHolders(lease, steps);
            waiters.remove(waiter);
            steps.then(() -> attempt.deliver(lease, waiter, answer));
        }
        return answer.reply().leases();
    }

    /**
     * Handles the waiting calls that are due to try for the key but cannot get it, according to Redis's latest reply.
     * Each of these calls is told "busy", and then either waits for its next retry or gives up.
     *
     * @param requester the call for which the latest command to acquire the key was sent
     * @param capacity whether, according to the reply, the key has room for another holder like {@code requester}
     */
    private void reportBusyToBlockedWaiters(Waiter requester, RoomForAnotherHolder capacity, long now) {
        for (Waiter first = waiters.first(); first != null; first = waiters.first()) {
            boolean blocked = holders.isBusyFor(first) || first.sharing().equals(requester.sharing())
                    && switch (capacity) {
                case AVAILABLE, UNKNOWN -> false;
                // Redis replied "busy", but that reply can be outdated, for example if the command was sent before this
                // waiter arrived. In that case try again, provided that the waiter has time left.
                case NONE -> pacer.isBusyReplyValidFor(first) || !first.hasTimeToAskAgain(now);
                case HOLDER_EXPIRED -> !first.hasTimeToAskAgain(now);
            };
            if (!first.isAwaiting() || !blocked) {
                // Now handle the calls further back in line that are due to try for the lock, rather than asleep until
                // a retry. They must not overtake the first call.
                // - If the key is busy for the first call, tell them all "busy" now.
                // - Otherwise let them wait for the next attempt, which can acquire read locks or permits for several
                //   calls at once. But do not let that wait drag on: once a call is older than its command timeout,
                //   tell it "busy".
                for (Waiter behind; (behind = waiters.awaitingBehindFirst(blocked ? Nanos.NEVER : now)) != null;) {
                    rescheduleOrRejectAsBusy(behind, now);
                }
                return;
            }
            rescheduleOrRejectAsBusy(first, now);
        }
    }

    /**
     * Tells a waiter that its current try for the lock has found the key busy. If the waiter may not wait any longer,
     * its call ends without the lock. Otherwise it goes on waiting.
     */
    private void rescheduleOrRejectAsBusy(Waiter waiter, long now) {
        if (holders.hasLockVersusSemaphoreConflict(waiter)) {
            // A key cannot be used both as a semaphore and as a lock. This was checked when the waiter arrived, but
            // this process may have acquired the key since then.
            failWaiter(waiter, waiter.incompatibleKindError());
            return;
        }
        waiter.recordBusyAttemptForListeners(waiter.mayWait(now));
        if (!waiter.mayWait(now)) {
            waiters.remove(waiter);
            HeldLease localHolder = holders.isBusyFor(waiter) ? holders.oldest() : null;
            Duration remoteRemaining = pacer.holderRemainingLease(now);
            boolean neverExpires = localHolder == null && pacer.isKeyWithoutExpiry();
            steps.then(() -> waiter.signalNotAcquired(
                    localHolder == null ? remoteRemaining : localHolder.lease().remaining(),
                    localHolder == null ? null : localHolder.heldDuration(), neverExpires));
            return;
        }
        steps.then(waiter::notifyListenersOfBusyAttempts);
        if (canSkipRetries(waiter)) {
            waiters.idle(waiter);
        } else {
            waiters.schedule(waiter, now);
        }
    }

    // ---- failures -------------------------------------------------------------------------------------------------

    /**
     * Handles an attempt that has failed or timed out. The call for which the attempt was made fails, and the kind of
     * failure decides what happens to the other waiters.
     */
    void failWaitersOfFailedAttempt(Attempt attempt, Throwable failure, long now) {
        Waiter requester = attempt.waiter;
        failWaiter(requester, failure);
        // The next attempt starts from the timer. If it started here, attempts that fail immediately would recurse,
        // once for each waiter.
        long nextTickNanos = now + 1;
        if (!(failure instanceof StoreFailure store && store.isTimeout())) {
            // The attempt failed with an error other than a timeout. Other waiters that are due to try for the key now
            // would get the same error, so fail them too.
            attemptTracker.onAttemptFailed(now, nextTickNanos);
            failWaitersDueForAttempt(requester, failure);
        } else if (store.outcomeUnknown()) {
            // The timed-out command may still run. Do not try for the key again until its reply arrives or the client
            // stops waiting for that reply.
            attemptTracker.onCommandTimedOut();
            steps.send(() -> attempt.observe(store));
            return;
        } else {
            // The command has timed out without running. The other waiters go on, because they have their own timeouts.
            attemptTracker.scheduleRepeatWithoutRestartingTimeouts(now, nextTickNanos);
        }
        steps.send(() -> attempt.cleanUpAfter(failure));
    }

    /**
     * Passes the error of a failed acquire command on to the other calls that are due to try for the same key now.
     * Calls that sleep until a later retry keep waiting.
     */
    private void failWaitersDueForAttempt(Waiter requester, Throwable failure) {
        // Redis can reject a command just because it requests a fencing token, for example if the stored token is
        // invalid. So if such a command failed and certainly had no effect, fail only the waiters that also want a
        // token.
        boolean onlyFenced = requester.options.isFenced() && failure instanceof StoreFailure store
                && !store.outcomeUnknown();
        waiters.awaiting().stream().filter(waiter -> !onlyFenced || waiter.options.isFenced())
                .forEach(waiter -> failWaiter(waiter, failure));
    }

    /**
     * Gives up an acquire command that has timed out, so that the next one can be sent. Also releases the key, because
     * the command may have acquired it. Any later reply to the command is ignored.
     *
     * <p>Call this method only after the Redis client has finished with the command, for example by failing it. A
     * release that is sent earlier could reach Redis before the command, and the key would stay locked until it
     * expires.
     */
    void endAndReleaseTimedOutAttempt(Attempt attempt, long now) {
        if (attempt == attemptTracker.currentAttempt()) {
            attemptTracker.scheduleRepeatWithoutRestartingTimeouts(now, now);
            steps.send(attempt::releaseAll);
        }
    }

    void failWaiterAsClosed(Waiter waiter) {
        failWaiter(waiter, Unavailable.unavailable(waiter.key(), Unavailable.CLOSED,
                attemptTracker.mayHaveAcquiredFor(waiter)));
    }

    private void failWaiter(Waiter waiter, Throwable reason) {
        if (waiters.remove(waiter)) {
            steps.then(() -> waiter.signalUnavailable(reason));
        }
    }

    /**
     * What Redis's reply to an acquire command says about whether one more caller, such as another reader, could get
     * the lock now. {@code HOLDER_EXPIRED} means that Redis replied "busy", but reported that the current holder has no
     * time left. The lock should therefore be free by now.
     */
    private enum RoomForAnotherHolder {
        AVAILABLE, NONE, HOLDER_EXPIRED, UNKNOWN;

        static RoomForAnotherHolder afterGrant(AcquireReply grant, SharingMode granted) {
            return switch (granted.kind()) {
                case EXCLUSIVE -> NONE;
                case READERS -> AVAILABLE;
                // A reply with a fencing token does not say whether permits are left.
                case PERMITS -> grant.fencingToken() != AcquireReply.NO_FENCING_TOKEN ? UNKNOWN
                        : grant.detail() == AcquireReply.Detail.ROOM_LEFT ? AVAILABLE : NONE;
            };
        }
    }
}
