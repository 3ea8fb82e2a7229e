package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.UsageException;

/** Measures one thing of several libraries. */
public interface Suite {

    /** As it is called on the command line and in the results. */
    String name();

    /** What it measures, in a line. */
    String description();

    /** How long it measures, in seconds, unless the caller says otherwise. */
    int usualSeconds();

    /** The shortest measuring time that {@code --seconds} can achieve. */
    default int minimumSeconds() {
        return 1;
    }

    /** The part of this suite that {@code --only} names. */
    default Suite only(String part) {
        throw new UsageException("the suite " + name() + " does not support --only");
    }

    void run(Bench bench);
}
