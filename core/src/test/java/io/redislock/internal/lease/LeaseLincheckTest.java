package io.redislock.internal.lease;

import org.jetbrains.lincheck.datastructures.ModelCheckingOptions;
import org.jetbrains.lincheck.datastructures.Options;
import org.jetbrains.lincheck.datastructures.StressOptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Whatever threads do to a lease at once, each sees what it would have seen had they done it one after the other. The
 * scenarios are the same in every run.
 */
@Tag("slow")
class LeaseLincheckTest {

    private static final int ITERATIONS = Boolean.getBoolean("redislock.thorough") ? 20 : 2;

    /** Switches threads at every shared access, in many ways. Nobody may have to wait for another. */
    @Test
    void everyInterleavingIsAnOrderOfTheModel() {
        check(new ModelCheckingOptions().checkObstructionFreedom(true)
                .iterations(ITERATIONS).invocationsPerIteration(100)
                .threads(3).actorsPerThread(2).actorsBefore(2).actorsAfter(2));
    }

    /** Fewer interleavings, but on the memory of the real machine. */
    @Test
    void whatRealThreadsSeeIsAnOrderOfTheModel() {
        check(new StressOptions()
                .iterations(ITERATIONS).invocationsPerIteration(2_000)
                .threads(3).actorsPerThread(3).actorsBefore(2).actorsAfter(2));
    }

    private static void check(Options<?, ?> options) {
        options.sequentialSpecification(LeaseModel.class).check(LeaseUnderCheck.class);
    }
}
