package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import io.redislock.faults.Event.Kind;
import io.redislock.faults.Spans.Span;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Finds {@link WritingJobCallers} that wrote beside each other, or after their lease. It goes by the writes: a handle
 * that knows of its loss protects nothing while the work goes on. What an application does to its threads is no excuse.
 */
final class LateWorkCheck {

    /** What a busy machine may take to wake the threads that cancel, without a pause that the history shows. */
    private static final long MAX_REACTION_NANOS = Duration.ofMillis(500).toNanos();

    /** From its first write to its last. */
    private record Job(Call call, Span writes) {
    }

    private final History history;
    private final List<Violation> violations = new ArrayList<>();

    private LateWorkCheck(History history) {
        this.history = history;
    }

    static List<Violation> findViolations(History history) {
        LateWorkCheck late = new LateWorkCheck(history);
        history.callsByKey.values().forEach(late::check);
        return late.violations;
    }

    private void check(List<Call> calls) {
        List<Job> earlier = new ArrayList<>();
        for (Call call : calls) {
            List<Event> writes = call.events.stream().filter(event -> event.kind() == Kind.WORKED).toList();
            if (!writes.isEmpty()) {
                Job job = new Job(call, new Span(writes.get(0).nanos(), writes.get(writes.size() - 1).nanos()));
                checkEndsWithLease(job);
                earlier.forEach(other -> checkWritesDoNotOverlap(other, job));
                earlier.add(job);
            }
        }
    }

    private void checkEndsWithLease(Job job) {
        long late = history.still(job.call.process).outside(job.call.deadline(), job.writes.to());
        if (late > MAX_REACTION_NANOS) {
            violations.add(Violation.of(Rule.NO_WORK_AFTER_LEASE,
                    "Work under " + job.call.key + " wrote for " + Checker.millis(late) + " after its lease",
                    job.call));
        }
    }

    private void checkWritesDoNotOverlap(Job first, Job second) {
        long from = Math.max(first.writes.from(), second.writes.from());
        long to = Math.min(first.writes.to(), second.writes.to());
        if (to - from <= MAX_REACTION_NANOS || history.mayHaveBeenLost(first.call, from)
                || history.mayHaveBeenLost(second.call, from)) {
            return;
        }
        Spans paused = new Spans();
        paused.add(history.still(first.call.process));
        paused.add(history.still(second.call.process));
        long together = paused.outside(from, to);
        if (together > MAX_REACTION_NANOS) {
            violations.add(Violation.of(Rule.ONE_WRITING_JOB,
                    "Two jobs wrote under " + first.call.key + " for " + Checker.millis(together),
                    first.call, second.call));
        }
    }
}
