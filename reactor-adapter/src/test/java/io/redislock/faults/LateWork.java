package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import io.redislock.faults.Event.Kind;
import io.redislock.faults.Spans.Span;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Finds {@link Jobs} that wrote beside each other, or after their lease. It goes by the writes: a handle that knows of
 * its loss protects nothing while the work goes on. What an application does to its threads is no excuse.
 */
final class LateWork {

    /** What a busy machine may take to wake the threads that cancel, without a pause that the history shows. */
    private static final long REACTION = Duration.ofMillis(500).toNanos();

    /** From its first write to its last. */
    private record Job(Call call, Span writes) {
    }

    private final History history;
    private final List<Violation> violations = new ArrayList<>();

    private LateWork(History history) {
        this.history = history;
    }

    static List<Violation> in(History history) {
        LateWork late = new LateWork(history);
        history.callsByKey.values().forEach(late::check);
        return late.violations;
    }

    private void check(List<Call> calls) {
        List<Job> earlier = new ArrayList<>();
        for (Call call : calls) {
            List<Event> writes = call.events.stream().filter(event -> event.kind() == Kind.WORKED).toList();
            if (!writes.isEmpty()) {
                Job job = new Job(call, new Span(writes.get(0).nanos(), writes.get(writes.size() - 1).nanos()));
                endsWithItsLease(job);
                earlier.forEach(other -> writeInTurn(other, job));
                earlier.add(job);
            }
        }
    }

    private void endsWithItsLease(Job job) {
        long late = history.still(job.call.process).outside(job.call.deadline(), job.writes.to());
        if (late > REACTION) {
            violations.add(Violation.of("Work under " + job.call.key + " wrote for " + Checker.millis(late)
                    + " after its lease", job.call));
        }
    }

    private void writeInTurn(Job first, Job second) {
        long from = Math.max(first.writes.from(), second.writes.from());
        long to = Math.min(first.writes.to(), second.writes.to());
        if (to - from <= REACTION || history.mayHaveBeenLost(first.call, from)
                || history.mayHaveBeenLost(second.call, from)) {
            return;
        }
        Spans still = new Spans();
        still.add(history.still(first.call.process));
        still.add(history.still(second.call.process));
        long together = still.outside(from, to);
        if (together > REACTION) {
            violations.add(Violation.of("Two jobs wrote under " + first.call.key + " for " + Checker.millis(together),
                    first.call, second.call));
        }
    }
}
