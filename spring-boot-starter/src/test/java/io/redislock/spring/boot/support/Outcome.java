package io.redislock.spring.boot.support;

import io.redislock.LockLostException;
import io.redislock.testsupport.RecipeEvent;
import java.util.List;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/**
 * What the manual promises when an event meets a {@link Recipe} in the middle of its step.
 *
 * @param error what the caller gets, or null for a result
 */
public record Outcome(RecipeEvent event, Work work, Class<? extends Throwable> error) {

    /** What becomes of the step and of its write. */
    public enum Work { FINISHES, IS_CANCELLED, RUNS_ON_WITHOUT_EFFECT }

    /** The guide's column for a single result. A shutdown is in it twice, because work may outlast the drain. */
    public static List<Outcome> ofASingleResult() {
        return Stream.concat(ofYourOwnCancel(Work.IS_CANCELLED), Stream.of(
                new Outcome(RecipeEvent.DISCONNECT, Work.FINISHES, null),
                new Outcome(RecipeEvent.SHUTDOWN, Work.FINISHES, null),
                new Outcome(RecipeEvent.SHUTDOWN, Work.IS_CANCELLED, LockLostException.class),
                new Outcome(RecipeEvent.HANGING_STEP, Work.IS_CANCELLED, LockLostException.class),
                new Outcome(RecipeEvent.LOSS, Work.IS_CANCELLED, LockLostException.class))).toList();
    }

    /** The three events by which the caller's pipeline cancels a call. */
    public static Stream<Outcome> ofYourOwnCancel(Work work) {
        return Stream.of(new Outcome(RecipeEvent.CALLER_TIMEOUT, work, TimeoutException.class),
                new Outcome(RecipeEvent.SOURCE_FAILURE, work, ArithmeticException.class),
                new Outcome(RecipeEvent.SIBLING_FAILURE, work, ArithmeticException.class));
    }

    @Override
    public String toString() {
        return event + ", the work " + work;
    }
}
