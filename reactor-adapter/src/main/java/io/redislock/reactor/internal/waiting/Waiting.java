package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.Sharing;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import java.time.Duration;

/**
 * The callers in this process that wait for one key. It decides when to ask Redis, and what the answer means for each
 * of them. It exists while there is a waiter or an attempt.
 *
 * <p><b>The problem.</b> If every caller retried on its own, a thousand callers would send a thousand commands for one
 * free key. So they share one {@link Attempt} at a time, which is made for the first in line. Yet each keeps its own
 * retries, wait limit and command timeout, and may be told "busy" only on evidence: a holder in this process, an answer
 * that is newer than its call, or a waiter ahead of it.
 *
 * <p><b>Terms.</b>
 * <ul>
 * <li>A waiter is <i>awaiting</i> while an attempt is due by its own schedule: on arrival, at each retry, and at the
 *     end of its wait. That lasts until it gets the lock or is told "busy", which schedules its next retry.
 * <li>A waiter's <i>final</i> attempt is the one at the end of its wait or its retries, when {@link Waiter#mayWait} is
 *     false. "Busy" then ends the call. With {@code noWait()}, the first attempt is final.
 * <li>An <i>additional</i> attempt is made while the first waiter is not awaiting, mostly because the key has changed.
 *     It uses up no retry.
 * <li>An attempt is <i>owed</i> when the last one brought neither a lock nor "busy", for example because it failed.
 *     Another follows without a further reason, and until then no waiter is told "busy" for lack of an attempt.
 * <li>A key is <i>watched</i> while Redis reports its changes. A waiter may then <i>idle</i>: skip its retries.
 * </ul>
 * One lease is one permit and goes to one waiter. An attempt on a shared key may ask for several leases.
 *
 * <p><b>The design.</b> The key's {@link LockEntry} records each event, here or in one of the parts, and then calls
 * {@link #decide}. Both happen under its monitor, so commands and signals are only added to the {@link Steps}, which
 * run afterwards. The {@link WaitQueue} orders the waiters, {@link AttemptState} times the attempt, {@link Pacing}
 * knows whether there is a reason to ask, and {@link Rivals} whether it is this process's turn in a second queue, that
 * of the processes. {@link Holders} are this process's leases on the key. Times are {@link Moments}.
 */
final class Waiting {

    final WaitQueue waiters = new WaitQueue();
    final Pacing pacing = new Pacing();
    final Rivals rivals;
    private final LockEntry entry;
    private final Holders holders;
    private final Steps steps;
    private final AttemptState attempts = new AttemptState();

    Waiting(LockEntry entry) {
        this.entry = entry;
        this.holders = entry.holders;
        this.steps = entry.steps;
        this.rivals = new Rivals(entry);
    }

    boolean isAsking() {
        return attempts.attempt() != null;
    }

    void add(Waiter waiter, long now) {
        waiters.add(waiter);
        attemptDue(waiter, now);
    }

    /** The waiter becomes awaiting. */
    private void attemptDue(Waiter waiter, long now) {
        waiter.attemptDue(now);
        waiters.await(waiter);
        attempts.awaitedBy(waiter, now);
        if (waiter != waiters.first() && !entry.isWatched()) {
            pacing.poll(waiter.options.retryDelay(), now);
        }
    }

    // ---- the decision ---------------------------------------------------------------------------------------------

    /** Does what is due, and returns when to decide again unless an event comes first. */
    long decide(long now) {
        for (Waiter due = waiters.due(now); due != null; due = waiters.due(now)) {
            attemptDue(due, now);
        }
        for (Waiter waiter : attempts.unanswered(waiters, now)) {
            if (attempts.wasCrowdedOut(waiter)) { // its timeout is over, but Redis kept answering for those ahead
                busy(waiter, now);
            } else {
                String silence = "Redis did not answer within " + waiter.options.commandTimeout().toMillis() + " ms";
                end(waiter, StoreFailure.of(silence, null, attempts.mayHaveAcquired(waiter)));
            }
        }
        long nextNanos = serveFirst(now);
        pacing.eventHandled();
        return Math.min(nextNanos, Math.min(waiters.nextDueNanos(), attempts.planCheck(waiters)));
    }

    /** Asks for the first waiter, or else tells the awaiting ones that the key is busy. Returns when to look again. */
    private long serveFirst(long now) {
        while (true) {
            Waiter first = waiters.first();
            // The locks are closing and refuse this waiter. The next may be nested work, which a drain still serves.
            if (first != null && first.isRefused()) {
                dismiss(first);
                continue;
            }
            long upkeepNanos = rivals.follow(first, now); // when to renew what this process shows its rivals
            Attempt attempt = attempts.attempt();
            // An attempt is under way, and its answer comes first. If all have left, it need not be sent any more.
            if (attempt != null) {
                if (first == null) {
                    steps.send(attempt::withdraw);
                }
                return upkeepNanos;
            }
            // All have left.
            if (first == null) {
                return upkeepNanos;
            }
            long askNanos = planAttempt(first, now);
            // An attempt is due.
            if (askNanos <= now) {
                ask(first, now);
                return upkeepNanos;
            }
            // An attempt is owed and follows in a moment, so the awaiting get a real answer.
            if (attempts.isOwed()) {
                return Math.min(upkeepNanos, askNanos);
            }
            // The first waiter's own attempt is not worth sending, or not allowed yet. That may end its call.
            if (first.isAwaiting()) {
                busy(first, now);
                continue;
            }
            // The first waiter waits, so the key is busy for those behind it, unless one of them needs an answer.
            for (Waiter behind; (behind = waiters.awaitingBehindFirst(Moments.NEVER)) != null;) {
                if (needsAnswer(behind, first, now)) {
                    ask(first, now);
                    return upkeepNanos;
                }
                busy(behind, now);
            }
            resumeSchedule(first, now);
            return Math.min(upkeepNanos, askNanos);
        }
    }

    /** Returns when to ask for the first waiter. Joins the queue between processes if that takes a turn. */
    private long planAttempt(Waiter first, long now) {
        if (attempts.isOwed()) {
            return attempts.owedNanos();
        }
        if (holders.keepOut(first)) {
            // A local holder tells us when it ends, so retries send nothing. But it may have lost the key without
            // knowing: if changes go unreported, or if the report is still under way when a new caller arrives.
            boolean inDoubt = pacing.isRetryDue(first) && (!entry.isWatched() || !first.hasWaited());
            return inDoubt ? now : pacing.afterChangeNanos(now);
        }
        if (!first.mayWait(now)) {
            return now; // a final attempt needs neither a reason nor a turn
        }
        if (pacing.isRetryDue(first)) {
            // Forget the last busy answer, so that a retry delayed by the rivals is sent when our turn comes.
            pacing.mayBeFree();
        }
        rivals.queueIfNeeded(first, now);
        return Math.max(pacing.nextNanos(first.sharing(), now), rivals.turnNanos(first, now));
    }

    /**
     * This caller cannot wait, and might share the key with the first waiter. Ask Redis, even out of turn, before
     * reporting busy.
     */
    private boolean needsAnswer(Waiter behind, Waiter first, long now) {
        return !behind.mayWait(now) && first.sharing().isShared() && behind.sharing().isShared()
                && !pacing.isBusyFor(first.sharing()) && !holders.keepOut(first);
    }

    private void ask(Waiter first, long now) {
        if (!first.isAwaiting()) {
            first.countAttempt(); // an additional attempt; the others were counted when they fell due
        }
        pacing.asked(first.sharing(), holders.keepOut(first), now);
        Attempt attempt = attempts.begin(entry, first, waiters, now);
        boolean contended = waiters.size() > 1 || rivals.isQueued();
        steps.send(() -> attempt.start(contended));
    }

    /** Whether the waiter can skip its retries: they would send nothing, and no limit requires counting them. */
    private boolean mayIdle(Waiter waiter) {
        return waiter.options.maxRetries() == Long.MAX_VALUE && entry.isWatched()
                && (waiter != waiters.first() || holders.keepOut(waiter));
    }

    /** Ends the idling of a waiter whose retries matter again, for example because it is now the first. */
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
        Waiter asked = attempt.waiter;
        AcquireReply reply = answer.reply();
        int granted = grant(attempt, answer);
        attempt.releaseUnused(granted, answer, steps);
        if (reply.acquired() && granted == 0) {
            // No waiter could use the lease. The timeout runs on, in case every lease expires before it arrives.
            attempts.owed(now, now);
            return;
        }
        attempts.answered(now);
        if (reply.acquired()) {
            Room room = Room.after(reply, asked.sharing());
            rivals.acquired(asked, pacing.askedNanos(), room == Room.LEFT, now);
            pacing.acquired();
            settle(asked, room, now);
        } else if (reply.detail() == AcquireReply.Detail.OTHER_KIND) {
            waiters.all().stream().filter(waiter -> waiter.sharing().isCompatibleWith(asked.sharing()))
                    .forEach(waiter -> end(waiter, waiter.otherKind()));
        } else {
            rivals.busy(asked, reply, pacing, now);
            pacing.busy(reply.holderRemaining(), asked.options.retryDelay(),
                    asked.sharing().isShared() || rivals.waitsForReaders(), now);
            if (asked.state != Waiter.State.OUTSIDE && !asked.isAwaiting()) {
                asked.recordBusy(true); // the attempt was an additional one, and its schedule goes on
                steps.then(asked::reportBusy);
            }
            // Without a remaining lease the key is free by now, as after a split Redlock vote. A waiter with time
            // left finds that out with its next attempt, but a final attempt must be repeated.
            boolean freed = !asked.mayWait(now) && Duration.ZERO.equals(reply.holderRemaining());
            settle(asked, freed ? Room.FREED : Room.NONE, now);
        }
    }

    /** Returns how many of the acquired leases have found a waiter: the one that asked, or those that want the same. */
    private int grant(Attempt attempt, Answer<AcquireReply> answer) {
        Waiter asked = attempt.waiter;
        for (int index = 0; index < answer.reply().leases(); index++) {
            Waiter waiter = asked.state == Waiter.State.OUTSIDE ? waiters.first() : asked;
            if (waiter == null || waiter.isRefused() || attempt.isOver()
                    || waiter != asked && !HeldLease.serves(asked.options, waiter.options)) {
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
     * Tells the awaiting waiters that the key is busy, as far as this answer shows it. If the first may still fit, it
     * stays awaiting and gets the next attempt. Those behind it then do too, but only within their first command
     * timeout.
     *
     * @param room what the answer shows, for the kind of lock that was asked for
     */
    private void settle(Waiter asked, Room room, long now) {
        for (Waiter first = waiters.first(); first != null; first = waiters.first()) {
            boolean blocked = holders.keepOut(first) || first.sharing().equals(asked.sharing()) && switch (room) {
                case LEFT, UNKNOWN -> false;
                // An answer that may be out of date counts only when there is no time for a better one.
                case NONE -> pacing.isEvidenceFor(first) || !first.hasTimeToAskAgain(now);
                case FREED -> !first.hasTimeToAskAgain(now);
            };
            if (!first.isAwaiting() || !blocked) {
                for (Waiter behind; (behind = waiters.awaitingBehindFirst(blocked ? Moments.NEVER : now)) != null;) {
                    busy(behind, now);
                }
                return;
            }
            busy(first, now);
        }
    }

    /** Tells an awaiting waiter "busy". That ends its call after a final attempt, and otherwise it waits on. */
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
            boolean neverExpires = here == null && pacing.neverExpires();
            steps.then(() -> waiter.notAcquired(here == null ? elsewhere : here.lease().remaining(),
                    here == null ? null : here.heldFor(), neverExpires));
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

    /** An attempt was refused, or had no answer in time. That ends the call that it was made for. */
    void failed(Attempt attempt, Throwable failure, long now) {
        Waiter asked = attempt.waiter;
        end(asked, failure);
        long byTheTimer = now + 1; // not at once: immediate failures would recurse, once for each waiter
        if (!(failure instanceof StoreFailure store && store.isTimeout())) {
            // An error, which the other awaiting waiters would get too.
            attempts.refused(now, byTheTimer);
            refuseOthers(asked, failure);
        } else if (store.outcomeUnknown()) {
            // A timeout of a command that may still run. No other is sent until it is answered or over.
            attempts.overdue();
            steps.send(() -> attempt.observe(store));
            return;
        } else {
            // A timeout of a command that did not run. The others have timeouts of their own.
            attempts.owed(now, byTheTimer);
        }
        steps.send(() -> attempt.cleanUpAfter(failure));
    }

    /** If a fenced attempt was refused, the fencing token may be the cause. Waiters that need none go on. */
    private void refuseOthers(Waiter asked, Throwable failure) {
        boolean onlyFenced = asked.options.isFenced() && failure instanceof StoreFailure store
                && !store.outcomeUnknown();
        waiters.awaiting().stream().filter(waiter -> !onlyFenced || waiter.options.isFenced())
                .forEach(waiter -> end(waiter, failure));
    }

    /** The command that had timed out has ended without an answer, so another can be sent. */
    void over(Attempt attempt, long now) {
        if (attempt == attempts.attempt()) {
            attempts.owed(now, now);
            steps.send(attempt::releaseAll);
        }
    }

    void dismiss(Waiter waiter) {
        end(waiter, Unavailable.unavailable(waiter.key(), Unavailable.CLOSED, attempts.mayHaveAcquired(waiter)));
    }

    private void end(Waiter waiter, Throwable reason) {
        if (waiters.remove(waiter)) {
            steps.then(() -> waiter.unavailable(reason));
        }
    }

    /** Whether an answer shows room for another holder. {@code FREED}: there was none, but that lease is over. */
    private enum Room {
        LEFT, NONE, FREED, UNKNOWN;

        static Room after(AcquireReply grant, Sharing granted) {
            return switch (granted.kind()) {
                case EXCLUSIVE -> NONE;
                case READERS -> LEFT;
                // The reply to a fenced attempt is the token alone.
                case PERMITS -> grant.fencingToken() != AcquireReply.NO_FENCING_TOKEN ? UNKNOWN
                        : grant.detail() == AcquireReply.Detail.ROOM_LEFT ? LEFT : NONE;
            };
        }
    }
}
