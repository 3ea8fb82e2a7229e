package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import io.redislock.faults.Event.Kind;
import io.redislock.faults.Spans.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** Finds holders that should have excluded each other, and transfers that changed the sum of the balances. */
final class MutualExclusionCheck {

    private record Holding(Call call, Span span) {
    }

    private final History history;

    final List<Violation> violations = new ArrayList<>();
    /** Holders too many, because of a fault that is documented to lose locks. */
    int lostExclusions;
    /** Changes of the sum that followed from such a fault. */
    int lostUpdates;

    MutualExclusionCheck(History history) {
        this.history = history;
        history.callsByKey.values().forEach(this::checkHolders);
        history.calls(CallRole.ACCOUNT).forEach(this::checkSum);
    }

    private void checkHolders(List<Call> calls) {
        List<Holding> current = new ArrayList<>();
        for (Holding next : calls.stream().flatMap(call -> call.held().stream().map(span -> new Holding(call, span)))
                .sorted(Comparator.comparingLong(holding -> holding.span().from())).toList()) {
            long now = next.span().from();
            CallRole role = next.call().role();
            current.removeIf(holding -> holding.span().to() <= now);
            List<Holding> rivals = current.stream().filter(other -> role.competesWith(other.call().role())).toList();
            if (rivals.size() >= role.maxHolders()) {
                List<Holding> intact =
                        rivals.stream().filter(rival -> !history.mayHaveBeenLost(rival.call(), now)).toList();
                // The newcomer's lease may be the lost one, if its reply was slow.
                if (intact.size() < role.maxHolders() || history.mayHaveBeenLost(next.call(), now)) {
                    lostExclusions++;
                } else {
                    reportOverlap(intact.subList(0, role.maxHolders()), next);
                }
            }
            current.add(next);
        }
    }

    private void reportOverlap(List<Holding> rivals, Holding next) {
        List<Holding> all = Stream.concat(rivals.stream(), Stream.of(next)).toList();
        long end = all.stream().mapToLong(holding -> holding.span().to()).min().orElseThrow();
        violations.add(describe(rivals.get(0).call(), next.call(), end - next.span().from(),
                all.stream().map(Holding::call).toArray(Call[]::new)));
    }

    private static Violation describe(Call first, Call second, long nanos, Call[] all) {
        String overlap = second.key + " for " + Checker.millis(nanos);
        if (first.role() == CallRole.READER || second.role() == CallRole.READER) {
            return Violation.of(Rule.NO_READER_BESIDE_WRITER, "A reader beside a writer of " + overlap, all);
        }
        return switch (second.role()) {
            case PERMIT ->
                    Violation.of(Rule.PERMIT_LIMIT, "More than " + CallRole.PERMITS + " permits of " + overlap, all);
            case LEADER -> Violation.of(Rule.ONE_LEADER, "Two leaders of " + overlap, all);
            default -> first.isSafeWork()
                    ? Violation.of(Rule.NO_OVERLAPPING_WORK, "Overlapping work under " + overlap, all)
                    : Violation.of(Rule.ONE_HOLDER, "Two holders of " + overlap, all);
        };
    }

    private void checkSum(Call call) {
        for (Event event : call.events) {
            if (event.kind() != Kind.TRANSFERRED || event.number() == 0) {
                continue;
            }
            // The holder of a lost lease may write until that lease ends.
            if (history.losesLocks(call.granted() - Calls.LONGEST_EXPIRY.toNanos(), event.nanos())) {
                lostUpdates++;
            } else {
                violations.add(Violation.of(Rule.CONSTANT_SUM,
                        "The sum of the balances changed by " + event.number(), call));
            }
        }
    }
}
