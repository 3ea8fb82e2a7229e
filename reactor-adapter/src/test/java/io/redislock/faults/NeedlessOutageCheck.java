package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import io.redislock.faults.Event.Kind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Finds where a process got no lock for three seconds while its control kept working. This applies during faults too.
 *
 * <p>The time is counted in the control's round trips, four a second at most. On a slow machine or network they take
 * longer, and so may the locks, whose reconnect needs several round trips.
 */
final class NeedlessOutageCheck {

    private static final long MAX_CONTROL_ROUND_TRIPS = Duration.ofSeconds(3)
            .dividedBy(AvailabilityProbes.CONTROL_PERIOD);

    private NeedlessOutageCheck() {
    }

    /** Takes the events of one process and key, in order. Each outage is reported once. */
    static List<Violation> findViolations(List<Event> events) {
        List<Violation> outages = new ArrayList<>();
        int first = 0;
        int scripts = 0;
        for (int i = 0; i < events.size(); i++) {
            Event event = events.get(i);
            boolean control = event.kind() == Kind.CONTROL;
            if (control ? !event.succeeded() : event.succeeded()) {
                first = i;
                scripts = 0;
            } else if (control && scripts++ == MAX_CONTROL_ROUND_TRIPS) {
                outages.add(new Violation(Rule.NO_NEEDLESS_OUTAGE,
                        "No lock beside " + event.key() + " for 3 s, while plain Lettuce worked",
                        events.subList(first, i + 1)));
            }
        }
        return outages;
    }
}
