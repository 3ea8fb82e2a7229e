package io.redislock.reactor.internal.work;

import java.util.List;

/** A call's scope, as seen by the holder of its lease, which drains and revokes it. */
public interface HoldersWork {

    /** Whether the work has begun and not yet ended. The result changes only under the scope's monitor. */
    boolean isRunning();

    boolean isLeaderTerm();

    boolean isRunningWithFinishOnCancel();

    boolean isInStream();

    /** From now on, the drain treats a stream that may be endless like a leader's term. Returns whether this is one. */
    boolean markOverdueIfStream();

    /** Includes the activities under nested locks. */
    List<ActivityAwaitedAfterCancel> runningActivities();

    void markRevoked();

    boolean isRevoked();

    /** Whether the cancel has reached an activity that was running at the revocation. */
    boolean wasStoppedByRevocation();
}
