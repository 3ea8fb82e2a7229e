package io.redislock.spring.boot.internal.jobs;

/** What has become of a tick, as far as one instance knows. The names are the values of a tag. */
enum TickOutcome {
    RAN,
    FAILED,
    /** The work has begun, and was then cancelled, as by a shutdown or the loss of its lock. */
    CUT_OFF,
    /** This instance saw no run begin in time. Another may still have run the tick. */
    MISSED,
    /** The job has {@code skipIfBusy}, and its key was busy. */
    SKIPPED,
    /** The tick was left to another instance. */
    ELSEWHERE
}
