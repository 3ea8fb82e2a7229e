package io.redislock.reactor.internal.work;

import io.redislock.LocalHold;

/** A part of the work that signals its end even after a cancel: a function, a coroutine or a transaction. */
@FunctionalInterface
public interface Activity {

    /** Whether it was told to stop before it ended, so that no further step of the work follows it. */
    boolean isStopped();

    default LocalHold.Stage stage() {
        return isStopped() ? stageOnceStopped() : LocalHold.Stage.WORK;
    }

    default LocalHold.Stage stageOnceStopped() {
        return LocalHold.Stage.CANCELLED_FUNCTION;
    }
}
