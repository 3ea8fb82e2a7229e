package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import io.redislock.faults.Spans.Span;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/**
 * Finds calls that waited while another process had turn after turn, and their own had none. A slow machine or a slow
 * holder makes turns longer, not more numerous.
 */
final class StarvationCheck {

    /** A perfect queue allows one. The rest is for noticing the queue, and for replacing a place that was lost. */
    static final int MAX_TURNS = 20;
    /** Grants to one process within this time are one turn. */
    private static final long TURN_NANOS = Duration.ofMillis(50).toNanos();

    private final History history;
    private final List<Span> faultFreeSpans;

    final List<Violation> violations = new ArrayList<>();
    /** The most turns that one process had while another waited. */
    int maxTurnsSeen;

    StarvationCheck(History history, Spans notCalm) {
        this.history = history;
        this.faultFreeSpans = notCalm.gaps(history.begun(), history.over());
        // A transfer that waits for one key is rightly overtaken at the other.
        history.callsByKey.values().stream().filter(calls -> calls.get(0).role() != CallRole.ACCOUNT)
                .forEach(this::check);
    }

    private void check(List<Call> calls) {
        NavigableMap<Long, Call> grants = new TreeMap<>();
        calls.stream().filter(call -> call.granted() != Call.NEVER).forEach(call -> grants.put(call.granted(), call));
        for (Call call : calls) {
            int turns = 0;
            for (Span span : faultFreeSpans) {
                long from = Math.max(span.from(), call.begun());
                long to = Math.min(span.to(), Math.min(call.decided(), history.endOf(call.process)));
                if (from < to) {
                    turns = Math.max(turns, turnsAheadOf(call.process, grants.subMap(from, to).values()));
                }
            }
            if (turns > MAX_TURNS) {
                violations.add(new Violation(Rule.NO_STARVATION,
                        "A call for " + call.key + " starved while another process had " + turns + " turns",
                        call.events));
            }
            maxTurnsSeen = Math.max(maxTurnsSeen, turns);
        }
    }

    private static int turnsAheadOf(String waiting, Iterable<Call> grants) {
        Map<String, Long> turnEnds = new HashMap<>();
        Map<String, Integer> turns = new HashMap<>();
        int max = 0;
        for (Call grant : grants) {
            if (grant.process.equals(waiting)) {
                turns.clear();
            } else if (grant.granted() >= turnEnds.getOrDefault(grant.process, Long.MIN_VALUE)) {
                turnEnds.put(grant.process, grant.granted() + TURN_NANOS);
                max = Math.max(max, turns.merge(grant.process, 1, Integer::sum));
            }
        }
        return max;
    }
}
