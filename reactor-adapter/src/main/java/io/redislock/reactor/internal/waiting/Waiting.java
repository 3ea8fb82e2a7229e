package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import java.time.Duration;

/**
 * The callers that wait for one key: what an answer means for each of them (rule 5), and what to do next. It exists
 * while there is a waiter or an attempt. Guarded by the key's {@link LockEntry}.
 */
final class Waiting {

    private final LockEntry entry;
    private final Holders holders;
    private final Steps steps;
    private final WaitQueue waiters = new WaitQueue();
    private final AttemptState attempts = new AttemptState();
    private final Pacing pacing = new Pacing();
    private final Rivals rivals;

    Waiting(LockEntry entry) {
        this.entry = entry;
        this.holders = entry.holders();
        this.steps = entry.steps();
        this.rivals = new Rivals(entry);
    }

    WaitQueue waiters() {
        return waiters;
    }

    Pacing pacing() {
        return pacing;
    }

    Rivals rivals() {
        return rivals;
    }

    boolean isAsking() {
        return attempts.attempt() != null;
    }

    void add(Waiter waiter, long now) {
        waiters.add(waiter);
        attemptDue(waiter, now);
    }

    private void attemptDue(Waiter waiter, long now) {
        waiter.attemptDue(now);
        waiters.await(waiter);
        attempts.awaitedBy(waiter, now);
        if (waiter != waiters.first() && !entry.isWatched()) {
            pacing.poll(waiter.options().retryDelay(), now);
        }
    }

    // ---- the decision ---------------------------------------------------------------------------------------------

    /** Does what is due, and returns when to decide again unless an event comes first. */
    long decide(long now) {
        for (Waiter due = waiters.due(now); due != null; due = waiters.due(now)) {
            attemptDue(due, now);
        }
        for (Waiter waiter : attempts.unanswered(waiters, now)) {
            if (attempts.wasCrowdedOut(waiter)) {
                busy(waiter, now);
            } else {
                unavailable(waiter,
                        "Redis did not answer within " + waiter.options().commandTimeout().toMillis() + " ms");
            }
        }
        long nextNanos = serveFirst(now);
        pacing.eventHandled();
        return Math.min(nextNanos, Math.min(waiters.nextDueNanos(), attempts.planCheck(waiters)));
    }

    /** Asks for the first waiter, or else tells all that await an answer that the key is busy. */
    private long serveFirst(long now) {
        while (true) {
            Waiter first = waiters.first();
            if (first != null && first.isRefused()) {
                unavailable(first, Unavailable.CLOSED);
                continue;
            }
            long upkeepNanos = rivals.follow(first, now);
            Attempt attempt = attempts.attempt();
            if (first == null && attempt != null) {
                steps.send(attempt::withdraw);
            }
            if (first == null || attempt != null) {
                return upkeepNanos;
            }
            prepareAttempt(first, now);
            long askNanos = nextAttemptNanos(first, now);
            if (askNanos <= now) {
                ask(first, now);
                return upkeepNanos;
            }
            if (!attempts.isOwed()) {
                if (first.isAwaiting()) {
                    busy(first, now);
                    continue;
                }
                for (Waiter behind; (behind = waiters.awaitingBehindFirst(Moments.NEVER)) != null;) {
                    if (needsAnswer(behind, first, now)) {
                        ask(first, now);
                        return upkeepNanos;
                    }
                    busy(behind, now);
                }
                resumeSchedule(first, now);
            }
            return Math.min(upkeepNanos, askNanos);
        }
    }

    /** Joins the queue between processes, unless {@link #nextAttemptNanos} does not depend on it. */
    private void prepareAttempt(Waiter first, long now) {
        if (attempts.isOwed() || holders.keepOut(first) || !first.mayWait(now)) {
            return;
        }
        if (pacing.isRetryDue(first)) {
            // Forget the last busy answer, so that a retry delayed by the queue is sent when our turn comes.
            pacing.mayBeFree();
        }
        rivals.queueIfNeeded(first, now);
    }

    /** An attempt needs a reason and a turn, except for a caller's final one. */
    private long nextAttemptNanos(Waiter first, long now) {
        if (attempts.isOwed()) {
            return attempts.owedNanos();
        }
        if (holders.keepOut(first)) {
            // A local holder tells us when it ends, so retries send nothing. But it may have lost the key without
            // knowing: if changes go unreported, or if the report is still under way when a new caller arrives.
            boolean inDoubt = pacing.isRetryDue(first) && (!entry.isWatched() || !first.hasWaited());
            return inDoubt ? now : pacing.afterChangeNanos(now);
        }
        return !first.mayWait(now) ? now
                : Math.max(pacing.nextNanos(first.sharing(), now), rivals.turnNanos(first, now));
    }

    /** A final attempt needs no turn, and a waiter ahead that may fit beside it is no evidence of a busy key. */
    private boolean needsAnswer(Waiter behind, Waiter first, long now) {
        return !behind.mayWait(now) && first.sharing().isShared() && behind.sharing().isShared()
                && !pacing.isBusyFor(first.sharing()) && !holders.keepOut(first);
    }

    private void ask(Waiter first, long now) {
        if (!first.isAwaiting()) {
            first.countAttempt(); // in addition to its schedule
        }
        pacing.asked(first.sharing(), holders.keepOut(first), now);
        Attempt attempt = attempts.begin(entry, first, waiters, now);
        boolean contended = waiters.size() > 1 || rivals.isQueued();
        steps.send(() -> attempt.start(contended));
    }

    /** Whether the waiter's retries would send nothing, and need not be counted. */
    private boolean mayIdle(Waiter waiter) {
        return waiter.options().maxRetries() == Long.MAX_VALUE && entry.isWatched()
                && (waiter != waiters.first() || holders.keepOut(waiter));
    }

    void resumeSchedule(Waiter waiter, long now) {
        if (waiter.state == Waiter.State.IDLE && !mayIdle(waiter)) {
            waiters.schedule(waiter, now);
        }
    }

    // ---- answers --------------------------------------------------------------------------------------------------

    void answered(Attempt attempt, Answer<AcquireReply> answer, long now) {
        if (attempt != attempts.attempt()) {
            return; // a late answer: the attempt was given up, and its leases released
        }
        Waiter asked = attempt.waiter();
        AcquireReply reply = answer.reply();
        int granted = grant(attempt, answer);
        attempt.releaseUnused(granted, answer, steps);
        if (reply.acquired() && granted == 0) {
            attempts.owed(now, now); // the timeout runs on, in case every lease expires before its answer arrives
            return;
        }
        attempts.answered(now);
        if (reply.acquired()) {
            Room room = Room.after(reply, asked.sharing());
            rivals.acquired(asked, pacing.askedNanos(), room == Room.LEFT, now);
            pacing.acquired();
            settle(asked, room == Room.NONE, true, now);
        } else if (reply.detail() == AcquireReply.Detail.OTHER_KIND) {
            waiters.all().stream().filter(waiter -> waiter.sharing().isCompatibleWith(asked.sharing()))
                    .forEach(waiter -> end(waiter, waiter.otherKind()));
        } else {
            rivals.busy(asked, reply, pacing, now);
            pacing.busy(reply.holderRemaining(), asked.options().retryDelay(),
                    asked.sharing().isShared() || rivals.waitsForReaders(), now);
            if (asked.state != Waiter.State.OUTSIDE && !asked.isAwaiting()) {
                asked.recordBusy(true); // the attempt was an additional one, and its schedule goes on
                steps.then(asked::reportBusy);
            }
            // Without a remaining lease the key is free by now, as after a split vote: no reason to give up.
            settle(asked, true, asked.mayWait(now) || !Duration.ZERO.equals(reply.holderRemaining()), now);
        }
    }

    /** Returns how many of the acquired leases have found a waiter: the one that asked, or those that want the same. */
    private int grant(Attempt attempt, Answer<AcquireReply> answer) {
        Waiter asked = attempt.waiter();
        for (int index = 0; index < answer.reply().leases(); index++) {
            Waiter waiter = asked.state == Waiter.State.OUTSIDE ? waiters.first() : asked;
            if (waiter == null || waiter.isRefused() || attempt.isOver()
                    || waiter != asked && !HeldLease.serves(asked.options(), waiter.options())) {
                return index;
            }
            HeldLease lease = attempt.lease(index, waiter, answer);
            holders.add(lease, steps);
            waiters.remove(waiter);
            steps.then(() -> attempt.deliver(lease, waiter, answer));
        }
        return answer.reply().leases();
    }

    /**
     * Tells the waiters that await an answer that the key is busy, as far as this answer shows it. While the first may
     * still fit, those behind it wait for further answers, but only within their first command timeout.
     *
     * @param full whether the key had no more room for the kind that was asked for
     * @param lasting false if that had already changed when the answer came
     */
    private void settle(Waiter asked, boolean full, boolean lasting, long now) {
        for (Waiter first = waiters.first(); first != null; first = waiters.first()) {
            boolean blocked = holders.keepOut(first) || full && first.sharing().equals(asked.sharing())
                    && (lasting && pacing.isEvidenceFor(first) || !first.hasTimeToAskAgain(now));
            if (!first.isAwaiting() || !blocked) {
                busyBehindFirst(blocked ? Moments.NEVER : now, now);
                return;
            }
            busy(first, now);
        }
    }

    private void busyBehindFirst(long byNanos, long now) {
        for (Waiter waiter; (waiter = waiters.awaitingBehindFirst(byNanos)) != null;) {
            busy(waiter, now);
        }
    }

    /** An attempt by the waiter's own schedule was busy, or was not worth sending. */
    private void busy(Waiter waiter, long now) {
        if (holders.areIncompatibleWith(waiter)) {
            end(waiter, waiter.otherKind()); // it joined before they had the key
            return;
        }
        waiter.recordBusy(waiter.mayWait(now));
        if (!waiter.mayWait(now)) {
            waiters.remove(waiter);
            HeldLease here = holders.keepOut(waiter) ? holders.oldest() : null;
            Duration elsewhere = pacing.holderRemaining(now);
            steps.then(() -> waiter.notAcquired(here == null ? elsewhere : here.lease().remaining(),
                    here == null ? null : here.heldFor()));
            return;
        }
        steps.then(waiter::reportBusy);
        if (mayIdle(waiter)) {
            waiters.idle(waiter);
        } else {
            waiters.schedule(waiter, now);
        }
    }

    // ---- failures -------------------------------------------------------------------------------------------------

    /** An attempt was refused, or had no answer in time. */
    void failed(Attempt attempt, Throwable failure, long now) {
        Waiter asked = attempt.waiter();
        end(asked, Unavailable.unavailable(asked.key(), failure));
        long byTheTimer = now + 1; // not at once: immediate failures would recurse, once for each waiter
        if (!(failure instanceof StoreFailure store && store.isTimeout())) {
            attempts.refused(now, byTheTimer);
            refuseOthers(asked, failure);
        } else if (store.outcomeUnknown()) {
            attempts.overdue();
            steps.send(() -> attempt.observe(store));
            return;
        } else {
            attempts.owed(now, byTheTimer);
        }
        steps.send(() -> attempt.cleanUpAfter(failure));
    }

    /** If a fenced attempt was refused, the fencing token may be the cause. Waiters that need none go on. */
    private void refuseOthers(Waiter asked, Throwable failure) {
        boolean onlyFenced = asked.options().isFenced() && failure instanceof StoreFailure store
                && !store.outcomeUnknown();
        waiters.awaiting().stream().filter(waiter -> !onlyFenced || waiter.options().isFenced())
                .forEach(waiter -> end(waiter, Unavailable.unavailable(waiter.key(), failure)));
    }

    /** The command of an overdue attempt is over. */
    void over(Attempt attempt, long now) {
        if (attempt == attempts.attempt()) {
            attempts.owed(now, now);
            steps.send(attempt::releaseAll);
        }
    }

    void unavailable(Waiter waiter, String reason) {
        end(waiter, Unavailable.unavailable(waiter.key(), reason, attempts.mayHaveAcquired(waiter)));
    }

    void end(Waiter waiter, Throwable reason) {
        if (waiters.remove(waiter)) {
            steps.then(() -> waiter.unavailable(reason));
        }
    }
}
