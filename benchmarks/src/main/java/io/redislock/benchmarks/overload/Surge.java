package io.redislock.benchmarks.overload;

/**
 * Calls that arrive faster than a warm process can serve them, and then at a rate that it normally serves with ease.
 *
 * @param peak the most successes per second that the process reached with callers that wait for each answer
 * @param seconds how long each of the two rates lasts
 */
record Surge(double peak, double seconds) {

    static final int MAX_PENDING = 10_000;
    /** The share of its peak that a process serves with ease. */
    static final double CALM_SHARE = 0.35;

    private static final double DURING = 1.1;

    /** @param limit names the setting of these locks in the results */
    void measure(String limit, RenewedLocks locks) {
        Traffic traffic = new Traffic(locks);
        int calm = (int) Math.ceil(CALM_SHARE * peak);
        double during = traffic.arrive((int) Math.ceil(DURING * peak), seconds);
        long end = System.nanoTime();
        double afterwards = traffic.arrive(calm, seconds);

        Application.result("during, " + limit, during, "successes/s");
        Application.result("afterwards, " + limit, afterwards, "successes/s");
        traffic.reportRecovery(limit, end, calm);
    }
}
