package io.redislock.reactor.internal.work;

import io.redislock.LocalHold;

/** An activity under a lock. The release waits for its end, even after a cancel. */
@FunctionalInterface
public interface ActivityAwaitedAfterCancel {

    /**
     * Whether this activity was still running when it was cancelled or its lock was lost. If so, the later steps of the
     * work never start, so the activity's end proves that the whole work has stopped.
     */
    boolean wasToldToStop();

    /** Returns the stage to show in this process's list of held locks. */
    default LocalHold.Stage stage() {
        return wasToldToStop() ? stageWhileStopping() : LocalHold.Stage.WORK;
    }

    default LocalHold.Stage stageWhileStopping() {
        return LocalHold.Stage.CANCELLED_FUNCTION;
    }
}
