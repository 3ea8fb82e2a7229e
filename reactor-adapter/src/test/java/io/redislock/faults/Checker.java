package io.redislock.faults;

import io.redislock.faults.Event.Kind;
import io.redislock.faults.History.Fault;
import io.redislock.faults.Spans.Span;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Looks for broken promises in a history. It knows nothing of the library, and of Redis only that a key lives for one
 * expiry after the last command about it.
 *
 * <p>All bounds leave out the time in which a process stood still, and those about free locks also the time in which
 * Redis was failing or recovering. So a pause raises no alarm, but a process that is starved throughout can.
 */
final class Checker {

    /** The longest that anything may take for which the server and the processes are ready. */
    private static final long SECOND = Duration.ofSeconds(1).toNanos();
    /** Less than it takes to release a lock and to acquire it anew, and more than the reading of a clock. */
    private static final long MOMENT = 50_000;

    /** A promise that was broken, and the events that show it, if the history does. */
    record Violation(Rule rule, String what, List<Event> events) {

        static Violation of(Rule rule, String what, Call... calls) {
            return new Violation(rule, what, Stream.of(calls).flatMap(call -> call.events.stream())
                    .sorted(Comparator.comparingLong(Event::nanos)).toList());
        }
    }

    private final History history;
    private final Spans notCalm = new Spans();

    final List<Violation> violations = new ArrayList<>();
    /** Two holders at a time, because of a fault that is documented to lose locks. */
    final int lostExclusions;
    /** Numbers that were written over, because a holder stood still between its last look at the lock and the write. */
    int lostUpdates;
    /** How often a caller had the lease of the one before, in the same process. */
    int handedOn;
    /** The longest that a caller has waited for a free lock, in nanoseconds. */
    long longestWait;
    /** How long a free lock could be waited for at all: neither were there faults nor stood anybody still. */
    final long calm;
    /** The most turns that one process had while another waited. */
    final int mostTurns;

    /**
     * @param recovery for how long after a fault waiting callers prove nothing: at least the longest expiry, because a
     *     command that comes late may leave a key, and the 3 s for which a dead process may block the queue
     */
    Checker(History history, Duration recovery) {
        this.history = history;
        notCalm.add(history.unanswered());
        for (Fault fault : history.faults) {
            notCalm.add(fault.from(), fault.to() == Long.MAX_VALUE ? fault.to() : fault.to() + recovery.toNanos());
        }
        calm = notCalm.outside(history.begun(), history.over());
        MutualExclusionCheck exclusion = new MutualExclusionCheck(history);
        violations.addAll(exclusion.violations);
        lostExclusions = exclusion.lostExclusions;
        lostUpdates = exclusion.lostUpdates;
        history.callsByKey.forEach((key, calls) -> {
            countHandedOn(calls);
            tokensGrow(calls);
            calls.forEach(this::oneOutcome);
            calls.forEach(this::lossIsTold);
            noUpdateIsLost(calls);
            if (calls.get(0).role() != CallRole.ACCOUNT) {
                freeLockIsHadSoon(calls);
            }
            keyIsGone(key, calls);
        });
        // A transfer may wait for its other key. But if no transfer at all has both of its keys, that is a deadlock.
        freeLockIsHadSoon(history.calls(CallRole.ACCOUNT));
        history.probes.values().forEach(probes ->
                violations.addAll(NeedlessOutageCheck.findViolations(
                        ReplacedPrimaryCheck.withoutScriptsOnOldPrimary(history, probes))));
        StarvationCheck starvation = new StarvationCheck(history, notCalm);
        violations.addAll(starvation.violations);
        mostTurns = starvation.maxTurnsSeen;
        ReplacedPrimaryCheck.findViolation(history).ifPresent(violations::add);
        violations.addAll(LateWorkCheck.findViolations(history));
        violations.addAll(new NeedlessFailureCheck(history, recovery).violations());
    }

    /** For each broken rule, the violation with the fewest events. Safety comes first. */
    List<Violation> smallestOfEachKind() {
        return Stream.of(Rule.values()).flatMap(rule -> violations.stream().filter(found -> found.rule() == rule)
                .min(Comparator.comparingInt(found -> found.events().size())).stream()).toList();
    }

    private void violated(Rule rule, String what, Call... calls) {
        violations.add(Violation.of(rule, what, calls));
    }

    /** A lease of its own would end later than the one before. */
    private void countHandedOn(List<Call> calls) {
        Call last = null;
        for (Call next : calls.stream().filter(call -> call.wasHeld() && call.role() == CallRole.MUTEX)
                .sorted(Comparator.comparingLong(Call::granted)).toList()) {
            if (last != null && last.process.equals(next.process)
                    && Math.abs(next.grantedUntil() - last.grantedUntil()) < MOMENT) {
                handedOn++;
            }
            last = next;
        }
    }

    private void tokensGrow(List<Call> calls) {
        Call greatest = null;
        for (Call next : calls.stream().filter(call -> call.wasHeld() && call.token().isPresent())
                .sorted(Comparator.comparingLong(call -> call.granted())).toList()) {
            if (greatest == null || next.token().getAsLong() > greatest.token().getAsLong()) {
                greatest = next;
            } else if (!mayHaveCrossed(greatest, next)) {
                violated(Rule.TOKENS_GROW, "The fencing token of " + next.key + " did not grow", greatest, next);
            }
        }
    }

    /** Whether the lock was lost while the later of two replies was on its way, so that the other came first. */
    private boolean mayHaveCrossed(Call first, Call second) {
        return second.granted() - first.granted() < second.expiry()
                && history.mayHaveBeenLost(second, first.granted());
    }

    private void oneOutcome(Call call) {
        long outcomes = call.outcomes();
        if (outcomes > 1) {
            violated(Rule.ONE_OUTCOME, "A call for " + call.key + " had " + outcomes + " outcomes", call);
        } else if (outcomes == 0 && history.endedInOrder(call.process)) {
            violated(Rule.CALLS_END, "A call for " + call.key + " never ended", call);
        }
        call.events.stream().filter(event -> event.kind() == Kind.FAILED).findFirst().ifPresent(event ->
                violated(Rule.NO_UNEXPECTED_ERROR, "A call for " + call.key + " failed unexpectedly", call));
    }

    private void lossIsTold(Call call) {
        if (!call.wasHeld()) {
            return;
        }
        long told = Math.min(call.left(), history.endOf(call.process));
        if (history.still(call.process).longestOutside(call.deadline(), told) > SECOND) {
            violated(Rule.LOSS_IS_TOLD, "The holder of " + call.key + " was not told that its lease is over", call);
        }
    }

    private void noUpdateIsLost(List<Call> calls) {
        Map<Long, Call> writers = new HashMap<>();
        for (Call call : calls) {
            call.events.stream().filter(event -> event.kind() == Kind.WROTE).forEach(event -> {
                Call before = writers.put(event.number(), call);
                if (before != null && call.token().isPresent()) {
                    violated(Rule.NO_LOST_UPDATE,
                            "An update under " + call.key + " was lost, although it is fenced", before, call);
                } else if (before != null) {
                    lostUpdates++;
                }
            });
        }
    }

    private void freeLockIsHadSoon(List<Call> calls) {
        Spans held = new Spans();
        calls.forEach(call -> call.held().forEach(span -> held.add(span.from(), span.to())));
        for (Span free : held.gaps(history.begun(), history.over())) {
            if (notCalm.longestOutside(free.from(), free.to()) <= longestWait) {
                continue;
            }
            for (Call call : calls) {
                long until = Math.min(free.to(), Math.min(call.decided(), history.endOf(call.process)));
                long waited = notCalm.longestOutside(Math.max(free.from(), call.begun()), until);
                if (waited > SECOND) {
                    violated(Rule.FREE_LOCK_IS_GRANTED,
                            "A call waited " + millis(waited) + " for " + call.key + ", which was free",
                            Stream.concat(calls.stream().filter(holder -> holder.heldUntil(free.from())),
                                    Stream.of(call)).toArray(Call[]::new));
                }
                longestWait = Math.max(longestWait, waited);
            }
        }
    }

    private void keyIsGone(String key, List<Call> calls) {
        int begun = 0;
        Call last = null;
        for (Event seen : history.seenKeys.getOrDefault(key, List.of())) {
            for (; begun < calls.size() && calls.get(begun).begun() < seen.nanos(); begun++) {
                Call call = calls.get(begun);
                last = last == null || lastCommand(call) > lastCommand(last) ? call : last;
            }
            long late = last == null ? 0 : notCalm.outside(lastCommand(last), seen.number()) - last.expiry();
            if (late > SECOND) {
                violated(Rule.KEYS_EXPIRE, key + " was there " + millis(late) + " after it should have expired", last);
                return;
            }
        }
    }

    private long lastCommand(Call call) {
        return Math.min(call.lastCommand(), history.endOf(call.process));
    }

    static String millis(long nanos) {
        return Duration.ofNanos(nanos).toMillis() + " ms";
    }
}
