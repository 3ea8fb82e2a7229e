package io.redislock.simulation;

import static io.redislock.simulation.SimulationLoop.MILLI;
import static io.redislock.simulation.SimulationLoop.NEVER;
import static io.redislock.simulation.SimulationLoop.SECOND;

import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockUnavailableException;
import io.redislock.simulation.Call.Form;
import io.redislock.simulation.History.Injected;
import io.redislock.simulation.Scenario.Feature;
import java.time.Duration;

/** Checks each call by itself: when and how it ended, and whether its work was stopped for a reason. */
record CallRules(Scenario scenario, History history) {

    /** For timers that fire late, and for rounding. */
    private static final long TOLERANCE_NANOS = 5 * MILLI;

    void check() {
        for (Call call : history.calls) {
            if (call.form == Form.TAKE) {
                continue;
            }
            if (call.form != Form.LEADER) {
                checkEndsInTime(call);
            }
            if (call.error != null) {
                checkError(call);
            }
            if (call.wasGranted()) {
                checkWorkStopsInTime(call);
                checkReaderJoins(call);
                history.faults.forEach(fault -> checkLossIsReported(call, fault));
                history.faults.forEach(fault -> checkExpiryIsReported(call, fault));
                history.faults.forEach(fault -> checkRevocationStops(call, fault));
            }
            if (call.cutOff && history.isCalm(outermost(call).granted, call.workEnded)) {
                checkCutOff(call);
            }
        }
    }

    private void checkEndsInTime(Call call) {
        long timeout = call.options.commandTimeout().toNanos() + TOLERANCE_NANOS;
        // Each key gets one attempt, and the earlier keys are released before an error. Delays follow their attempts.
        long commands = (call.keys.size() == 1 ? 1 : call.keys.size() + 1)
                + (call.options.maxRetries() == Long.MAX_VALUE ? 0 : call.options.maxRetries())
                + (scenario.has(Feature.REDLOCK) ? call.keys.size() : 0); // a split vote is repeated
        // In a burst, even a call that does not wait may queue locally for one timeout.
        long wait = Math.max(longestWait(call), scenario.has(Feature.SURGE) ? timeout : 0);
        long due = call.began + wait + commands * timeout;
        if (call.outer != null && call.outer.form == Form.LEADER && call.instance.closeStartedAt < due) {
            due = Math.max(due, call.outer.workEnded); // a leader's job waits out the drain
        }
        requireByDeadline(Rule.ENDS_IN_TIME, call, Math.min(call.waitEnded(), call.foundUnderLock), due, "waits");
        if (call.foundUnderLock != NEVER) {
            requireByDeadline(Rule.ENDS_IN_TIME, call, Math.min(call.ended, call.cancelled),
                    call.foundUnderLock + timeout, "releases");
        }
        if (call.wasGranted() && call.nested.isEmpty() && call.keys.stream().noneMatch(call::joins)) {
            requireByDeadline(Rule.ENDS_IN_TIME, call, Math.min(call.ended, call.cancelled), call.workEnded + timeout,
                    "releases");
        }
        requireByDeadline(Rule.ENDS_IN_TIME, call, Math.min(call.ended, call.cancelled), NEVER - 1, "goes on");
    }

    /**
     * A nested call rides out an outage without using up retries, for at most the sum of their delays. Only
     * {@code waitAtMost} bounds its whole wait.
     */
    private long longestWait(Call call) {
        long patience = call.mostPatience();
        if (call.outer == null || outermost(call).form == Form.LEADER) {
            return patience;
        }
        long limit = call.options.waitAtMost().map(Duration::toNanos).orElse(NEVER);
        return Math.min(limit, patience + history.faults.stream()
                .filter(fault -> fault.fault().isOutage() && fault.from() < call.waitEnded() && fault.to() > call.began)
                .mapToLong(fault -> Math.min(patience, fault.to() - Math.max(fault.from(), call.began))).sum());
    }

    private void checkError(Call call) {
        boolean calm = history.isCalm(outermost(call).began, call.ended);
        boolean justified;
        if (call.error instanceof LockNotAcquiredException) {
            justified = call.ended >= call.began + call.leastPatience() - TOLERANCE_NANOS;
        } else if (call.error instanceof LockUnavailableException) {
            justified = !calm || scenario.has(Feature.MAX_PENDING)
                    || call.ended >= call.instance.closeStartedAt + (isNestedInWork(call)
                            ? call.instance.drainNanos : 0);
        } else if (call.error instanceof LockLostException) {
            justified = !calm || mayHaveLost(call, call.ended) || call.form == Form.FLIGHT
                    && history.callsByKey.get(call.key()).stream().anyMatch(other -> other.instance == call.instance
                            && other.granted <= call.ended && other.allWorkEnded() + marginNanos() >= call.began
                            && mayHaveLost(other, call.ended));
        } else if (call.error instanceof IllegalStateException) {
            justified = call.key().startsWith(RandomCallGenerator.CLASHING_KEY_PREFIX)
                    || call.keys.stream().anyMatch(key -> call.enclosing(key) != null);
        } else {
            justified = call.error == SimulatedCaller.WORK_FAILED;
        }
        if (!justified) {
            history.violate(Rule.NO_NEEDLESS_ERROR, call.ended, call, "fails with " + call.error);
        }
    }

    private boolean mayHaveLost(Call call, long at) {
        return call.cutOff || mayHaveExpired(call, at);
    }

    private void checkWorkStopsInTime(Call call) {
        SimulatedInstance instance = call.instance;
        if (call.began > instance.closeStartedAt && !isNestedInWork(call)) {
            history.violate(Rule.DRAIN, call.granted, call, "starts during the drain");
        }
        requireByDeadline(Rule.DRAIN, call, call.workEnded,
                instance.closeStartedAt + instance.drainNanos + TOLERANCE_NANOS, "works");
        if (call.keys.stream().noneMatch(call::joins)) {
            call.maxHold().ifPresent(maxHold -> requireByDeadline(Rule.TIMES_COUNT_FROM_GRANT, call, call.workEnded,
                    call.granted + maxHold.toNanos() + TOLERANCE_NANOS, "works"));
        }
    }

    /** A fixed lease, or one with another time limit, need not serve the call. */
    private void checkReaderJoins(Call call) {
        for (String key : call.keys) {
            Call reader = call.readerToJoin(key);
            if (reader != null && !call.joins(key) && reader.workEnded > call.granted
                    && reader.maxHold().isPresent() && reader.maxHold().equals(call.maxHold())
                    && history.isCalm(reader.granted, call.granted) && !mayHaveExpired(reader, call.granted)) {
                history.violate(Rule.NO_NEEDLESS_WAIT, call.granted, call, "does not join " + reader);
            }
        }
    }

    private void checkExpiryIsReported(Call call, Injected pause) {
        long due = pause.to() + TOLERANCE_NANOS;
        if (pause.fault() == Fault.PAUSE && call.deadlines.getOrDefault(pause.from(), NEVER) < pause.to()
                && call.workEnded > due && !history.wasStopped(call.instance, pause.to() + 1, due)) {
            history.violate(Rule.LOSS_IS_REPORTED, due, call, "works on after a pause that has outlasted its lease");
        }
    }

    private void checkRevocationStops(Call call, Injected revoked) {
        if (revoked.fault() == Fault.REVOKE && revoked.victim() == call.instance && call.keys.contains(revoked.key())
                && call.granted < revoked.from()) {
            requireByDeadline(Rule.LOSS_IS_REPORTED, call, call.workEnded, revoked.from() + TOLERANCE_NANOS,
                    "works on after REVOKE");
        }
    }

    private void checkLossIsReported(Call call, Injected loss) {
        boolean tracked = !scenario.has(Feature.NO_TRACKING);
        boolean losesLease = loss.fault().losesData() && loss.fault() != Fault.FAILOVER; // which keeps the older ones
        if (!losesLease || loss.key() != null && !call.keys.contains(loss.key())
                || call.granted > loss.from() || call.workEnded < loss.from()
                || !tracked && (call.maxHold().isEmpty() || call.outer != null)) {
            return;
        }
        long due = loss.to() + (tracked ? SECOND : call.options.expiry().toNanos() / 3) + marginNanos();
        if (history.faultsAround(loss.from(), due).allMatch(other -> other == loss || other.from() == other.to()
                || other.fault() == Fault.KILL || other.to() + 3 * SECOND < loss.from())) {
            requireByDeadline(Rule.LOSS_IS_REPORTED, call, call.workEnded, due, "works on after " + loss.fault());
        }
    }

    private void checkCutOff(Call call) {
        long at = call.workEnded;
        boolean draining = at >= call.instance.closeStartedAt;
        boolean finishes = call.form == Form.FLIGHT
                || call.options.isFinishOnCancel() && call.form != Form.ACQUIRE && call.form != Form.LEADER;
        if (mayHaveExpired(call, at) || call.cancelled <= at && !finishes) {
            return;
        }
        if (call.form != Form.LEADER || !draining) {
            history.violate(draining ? Rule.DRAIN : Rule.WORK_IS_NOT_CUT_OFF, at, call,
                    "is cut off after " + History.millis(at - call.granted) + ": " + call.error);
            return;
        }
        history.calls.stream().filter(other -> other.instance == call.instance && other.form != Form.LEADER
                        && other.granted < at && (other.workEnded > at
                        || other.outer == call && other.cutOff && other.cancelled == at && other.unwanted > at))
                .forEach(other -> history.violate(Rule.DRAIN, at, call, "is cut off before the end of " + other));
    }

    /** Whether the options, of this call or of one around it, or the drain timeout allow the lease to have ended. */
    private boolean mayHaveExpired(Call call, long at) {
        long end = call.maxHold().map(maxHold -> call.granted + maxHold.toNanos())
                .orElse(Math.max(call.extendedUntil, call.granted + call.options.expiry().toNanos() * 95 / 100));
        return at >= call.instance.closeStartedAt + call.instance.drainNanos
                || at >= end - marginNanos() && !call.keys.stream().allMatch(call::joins)
                || call.outer != null && mayHaveExpired(call.outer, at);
    }

    /** A lease counts from before its command was sent, and replicas take further round trips. */
    private long marginNanos() {
        return scenario.roundTripNanos(4) + TOLERANCE_NANOS;
    }

    private static boolean isNestedInWork(Call call) {
        return call.outer != null && call.outer.form != Form.LEADER;
    }

    private static Call outermost(Call call) {
        return call.outer == null ? call : outermost(call.outer);
    }

    private void requireByDeadline(Rule rule, Call call, long happened, long due, String what) {
        if (happened > due && !history.wasStopped(call.instance, call.began, happened)) {
            history.violate(rule, happened, call, what + " too long, by " + History.millis(happened - due));
        }
    }
}
