package io.redislock.benchmarks.overload;

import io.redislock.testsupport.Await;
import java.util.OptionalLong;

/**
 * Calls that arrive faster than a warm process can serve them, and then at a rate that it normally serves with ease.
 *
 * @param peak the most successes per second that the process reached with callers that wait for each answer
 * @param seconds how long each of the two rates lasts
 */
record Surge(double peak, double seconds) {

    static final int MAX_PENDING = 10_000;

    private static final double DURING = 1.1;
    private static final double AFTERWARDS = 0.35;

    /** @param limit names the setting of these locks in the results */
    void measure(String limit, RenewedLocks locks) {
        Traffic traffic = new Traffic(locks);
        int calm = (int) Math.ceil(AFTERWARDS * peak);
        double during = traffic.arrive((int) Math.ceil(DURING * peak), seconds);
        long end = System.nanoTime();
        double afterwards = traffic.arrive(calm, seconds);
        Await.within(Await.PATIENCE, () -> traffic.pending() == 0);
        OptionalLong recovery = traffic.untilNormal(end, calm);

        Application.result("during, " + limit, during, "successes/s");
        Application.result("afterwards, " + limit, afterwards, "successes/s");
        Application.result("recovered, " + limit, recovery.isPresent() ? 1 : 0, "of 1");
        recovery.ifPresent(nanos -> Application.result("recovery, " + limit, nanos / 1e6, "ms"));
        traffic.outcomes().forEach((outcome, calls) -> Application.result(outcome + ", " + limit, calls, "calls"));
    }
}
