package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import io.redislock.faults.Event.Kind;
import io.redislock.faults.History.Fault;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Finds calls that failed, and renewed leases that were lost, while Redis answered and their process ran. Of all that
 * an application does to its threads, only a blocked event loop can be an excuse: for a command that was written on
 * it, or for an expiry that is too short to leave it.
 */
final class NeedlessFailureCheck {

    /** The name of the fault that may delay calls, but not fail them. */
    static final String BLOCKED_LOOP_FAULT = "event loop blocked";

    /** How long the reply to a call's last command, such as its release, may be under way. */
    private static final long MAX_REPLY_NANOS = Duration.ofMillis(200).toNanos();

    /** What the manual asks for, so that a command has time to move to another loop. An expiry caps the timeout. */
    private static final long MIN_SAFE_EXPIRY_NANOS = Duration.ofSeconds(2).toNanos();

    private final History history;
    private final Spans faultSpans = new Spans();

    NeedlessFailureCheck(History history, Duration recovery) {
        this.history = history;
        faultSpans.add(history.unanswered());
        for (Fault fault : history.faults) {
            if (!fault.name().equals(BLOCKED_LOOP_FAULT)) {
                faultSpans.add(fault.from(), fault.to() == Call.NEVER ? fault.to() : fault.to() + recovery.toNanos());
            }
        }
    }

    List<Violation> violations() {
        List<Violation> violations = new ArrayList<>();
        history.callsByKey.forEach((key, calls) -> calls.forEach(call -> {
            call.first(Kind.UNAVAILABLE)
                    .filter(failure -> wasHealthyThroughout(call, failure) && !wasStuckOnALoop(call, failure, calls))
                    .ifPresent(failure -> violations.add(Violation.of(Rule.NO_NEEDLESS_FAILURE,
                            "A call for " + key + " failed, although Redis answered", call)));
            call.first(Kind.LOST)
                    .filter(loss -> call.role() == CallRole.JOB && wasHealthyThroughout(call, loss)
                            && !wasGrantedLate(call))
                    .ifPresent(loss -> violations.add(Violation.of(Rule.NO_NEEDLESS_LOSS,
                            "The renewed lease of " + key + " was lost, although Redis answered", call)));
        }));
        return violations;
    }

    private boolean wasHealthyThroughout(Call call, Event end) {
        long time = end.nanos() - call.begun();
        return faultSpans.outside(call.begun(), end.nanos()) == time
                && history.still(call.process).outside(call.begun(), end.nanos()) == time;
    }

    /** The calls of a process for one key share their commands, so the command of any of them may be the stuck one. */
    private boolean wasStuckOnALoop(Call failed, Event failure, List<Call> forItsKey) {
        return blockedLoops(failed).stream()
                .filter(blocked -> blocked < failure.nanos() && failed.begun() < endOfBlocking(blocked))
                .anyMatch(blocked -> forItsKey.stream().anyMatch(call -> call.process.equals(failed.process)
                        && call.begun() < failure.nanos() && call.lastCommand() > blocked - MAX_REPLY_NANOS
                        && (call.begun() < blocked || call.expiry() < MIN_SAFE_EXPIRY_NANOS)));
    }

    /** The reply may have lain on the blocked loop while its lease ran out. */
    private boolean wasGrantedLate(Call call) {
        return blockedLoops(call).stream().anyMatch(blocked -> call.begun() < blocked && blocked < call.granted());
    }

    private List<Long> blockedLoops(Call call) {
        return history.blockedLoops.stream().filter(event -> event.process().equals(call.process))
                .map(Event::nanos).toList();
    }

    private long endOfBlocking(long blocked) {
        return history.faults.stream().filter(fault -> fault.name().equals(BLOCKED_LOOP_FAULT))
                .filter(fault -> fault.from() <= blocked && blocked <= fault.to())
                .mapToLong(Fault::to).findFirst().orElse(blocked);
    }
}
