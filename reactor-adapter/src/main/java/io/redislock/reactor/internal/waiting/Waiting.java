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
    private final Asking asking = new Asking();
    private final Pacing pacing;
    /** Whether a retry since the last decision {@link Pacing#polls}. */
    private boolean polled;

    Waiting(LockEntry entry) {
        this.entry = entry;
        this.holders = entry.holders();
        this.steps = entry.steps();
        this.pacing = new Pacing(entry);
    }

    WaitQueue waiters() {
        return waiters;
    }

    Pacing pacing() {
        return pacing;
    }

    boolean isAsking() {
        return asking.attempt() != null;
    }

    void add(Waiter waiter, long now) {
        waiters.add(waiter);
        attemptDue(waiter, now);
    }

    private void attemptDue(Waiter waiter, long now) {
        waiter.attemptDue(now);
        waiters.await(waiter);
        asking.awaitedBy(waiter, now);
        polled |= waiter != waiters.first() && pacing.polls(waiter, now);
    }

    // ---- the decision ---------------------------------------------------------------------------------------------

    /** Does what is due, and returns when to decide again unless an event comes first. */
    long decide(long now) {
        for (Waiter due = waiters.due(now); due != null; due = waiters.due(now)) {
            attemptDue(due, now);
        }
        for (Waiter waiter : asking.unanswered(waiters, now)) {
            if (asking.wasCrowdedOut(waiter)) {
                busy(waiter, now);
            } else {
                unavailable(waiter,
                        "Redis did not answer within " + waiter.options().commandTimeout().toMillis() + " ms");
            }
        }
        long nextNanos = serveFirst(now);
        polled = false;
        return Math.min(nextNanos, Math.min(waiters.nextDueNanos(), asking.planCheck(waiters)));
    }

    /** Asks for the first waiter, or else tells all that await an answer that the key is busy. */
    private long serveFirst(long now) {
        while (true) {
            Waiter first = waiters.first();
            if (first != null && first.isRefused()) {
                unavailable(first, Unavailable.CLOSED);
                continue;
            }
            long upkeepNanos = pacing.represent(first, now);
            Attempt attempt = asking.attempt();
            if (first == null && attempt != null) {
                steps.send(attempt::withdraw);
            }
            if (first == null || attempt != null) {
                return upkeepNanos;
            }
            boolean owed = asking.state() == Asking.State.OWED;
            long askNanos = owed ? asking.owedNanos() : pacing.nextNanos(first, polled, now);
            if (askNanos <= now) {
                ask(first, now);
                return upkeepNanos;
            }
            if (!owed && first.isAwaiting()) {
                busy(first, now);
                continue;
            }
            if (!owed) {
                for (Waiter behind; (behind = waiters.awaitingBehindFirst(LockTable.NEVER)) != null;) {
                    if (pacing.needsAnswer(behind, first, now)) {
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

    private void ask(Waiter first, long now) {
        if (!first.isAwaiting()) {
            first.countAttempt(); // in addition to its schedule
        }
        pacing.asked(first, now);
        Attempt attempt = asking.begin(entry, first, waiters, now);
        boolean contended = waiters.size() > 1 || entry.turn().place() != null;
        steps.send(() -> first.send(attempt, contended));
    }

    /** Whether the waiter's retries would send nothing, and need not be counted. */
    private boolean mayIdle(Waiter waiter) {
        return waiter.retriesWithoutEnd() && entry.isWatched()
                && (waiter != waiters.first() || holders.keepOut(waiter));
    }

    void resumeSchedule(Waiter waiter, long now) {
        if (waiter.state == WaitQueue.State.IDLE && !mayIdle(waiter)) {
            waiters.schedule(waiter, now);
        }
    }

    // ---- answers --------------------------------------------------------------------------------------------------

    void answered(Attempt attempt, Answer<AcquireReply> answer, long now) {
        if (attempt != asking.attempt()) {
            return; // its command was over before
        }
        Waiter asked = attempt.waiter();
        AcquireReply reply = answer.reply();
        int granted = grant(attempt, answer);
        attempt.releaseUnused(granted, answer, steps);
        if (reply.acquired() && granted == 0) {
            asking.owed(now, now); // a lease that is always over before its answer is no answer
            return;
        }
        asking.answered(now);
        if (reply.acquired()) {
            Kind.Room room = asked.kind().roomAfter(reply);
            pacing.acquired(asked, room, now);
            settle(asked, room == Kind.Room.NONE, true, now);
        } else if (reply.detail() == AcquireReply.Detail.OTHER_KIND) {
            waiters.all().stream().filter(waiter -> waiter.sharing().isCompatibleWith(asked.sharing()))
                    .forEach(waiter -> end(waiter, waiter.otherKind()));
        } else {
            pacing.busy(asked, reply, now);
            if (asked.state != WaitQueue.State.OUTSIDE && !asked.isAwaiting()) {
                asked.busy(true); // the attempt was an additional one, and its schedule goes on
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
            Waiter waiter = asked.state == WaitQueue.State.OUTSIDE ? waiters.first() : asked;
            if (waiter == null || waiter.isRefused() || attempt.isOver()
                    || waiter != asked && !HeldLease.serves(asked.options(), waiter.options())) {
                return index;
            }
            HeldLease lease = attempt.lease(index, waiter, answer);
            holders.add(lease, waiter.kind(), steps);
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
            boolean blocked = holders.keepOut(first) || full && first.kind().equals(asked.kind())
                    && (lasting && pacing.speaksFor(first, asked) || !first.hasTimeToAskAgain(now));
            if (!first.isAwaiting() || !blocked) {
                busyBehindFirst(blocked ? LockTable.NEVER : now, now);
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
        waiter.busy(waiter.mayWait(now));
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
        long byTheTimer = now + 1; // failures that come at once would nest, one for each waiter
        if (!(failure instanceof StoreFailure store && store.isTimeout())) {
            asking.refused(now, byTheTimer);
            refuseOthers(asked, failure);
        } else if (store.outcomeUnknown()) {
            asking.overdue();
            steps.send(() -> attempt.observe(store));
            return;
        } else {
            asking.owed(now, byTheTimer);
        }
        steps.send(() -> attempt.cleanUpAfter(failure));
    }

    /** Of an attempt for a fencing token, that alone may have been refused: waiters that want none go on. */
    private void refuseOthers(Waiter asked, Throwable failure) {
        boolean onlyFenced = asked.options().isFenced() && failure instanceof StoreFailure store
                && !store.outcomeUnknown();
        waiters.awaiting().stream().filter(waiter -> !onlyFenced || waiter.options().isFenced())
                .forEach(waiter -> end(waiter, Unavailable.unavailable(waiter.key(), failure)));
    }

    /** The command of an overdue attempt is over. */
    void over(Attempt attempt, long now) {
        if (attempt == asking.attempt()) {
            asking.owed(now, now);
            steps.send(attempt::releaseAll);
        }
    }

    void unavailable(Waiter waiter, String reason) {
        end(waiter, Unavailable.unavailable(waiter.key(), reason, asking.mayHaveAcquired(waiter)));
    }

    void end(Waiter waiter, Throwable reason) {
        if (waiters.remove(waiter)) {
            steps.then(() -> waiter.unavailable(reason));
        }
    }
}
