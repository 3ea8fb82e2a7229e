package io.redislock.reactor.internal.work;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Tracks whether the work (the application's code under a lock) has really stopped after the lock was revoked. To
 * revoke a lock is to take it from its holder on request.
 *
 * <p>A revocation has two steps. First the library records which code the work is running. A moment later, it cancels
 * the work.
 *
 * <p>Cancelled work can keep running for a while, for example to finish a slow database commit. Deleting the lock's
 * Redis key during that time would let the next holder run alongside the work. So the library deletes the key only if
 * the work is known to have stopped. There are two cases:
 * <ul>
 * <li>The recorded code is a blocking function, a coroutine or a transaction, and is still running when the cancel
 *     arrives. Such code reports its end even after a cancel (see {@link ActivityAwaitedAfterCancel}). The library
 *     renews the key until that report arrives, and then deletes the key.
 * <li>In any other case, the cancel may have reached an ordinary publisher, which reports nothing after a cancel. The
 *     library cannot know when that publisher has stopped, so it stops renewing the key and leaves the key to expire.
 * </ul>
 * If the work holds several keys, these rules apply to all of them.
 *
 * <p>{@link WorkScope} extends this class to save one object per call.
 */
public abstract class RevokedWorkStopTracker {

    private @Nullable Set<ActivityAwaitedAfterCancel> activities;
    private volatile @Nullable List<ActivityAwaitedAfterCancel> activitiesAtRevocation;

    /** Whether the work has begun and not yet ended. The result changes only under this object's monitor. */
    public abstract boolean isRunning();

    synchronized void setActivityRegistered(ActivityAwaitedAfterCancel activity, boolean registered) {
        if (registered && isRunning()) {
            activities = activities == null ? new HashSet<>(2) : activities;
            activities.add(activity);
        } else if (activities != null) {
            activities.remove(activity);
        }
    }

    /**
     * Returns the blocking functions, coroutines and transactions that are running now as part of this work, including
     * those under nested locks.
     */
    public synchronized List<ActivityAwaitedAfterCancel> runningActivities() {
        return activities == null ? List.of() : List.copyOf(activities);
    }

    /**
     * Records that one of the work's locks has been revoked (taken from its holder on request), which cancels the whole
     * work. Remembers the blocking functions, coroutines and transactions that are running now, so that
     * {@link #wasStoppedByRevocation} can check them later.
     */
    public synchronized void markRevoked() {
        if (isRunning() && activitiesAtRevocation == null) {
            activitiesAtRevocation = runningActivities();
        }
    }

    public boolean isRevoked() {
        return activitiesAtRevocation != null;
    }

    /**
     * Returns whether the library can be sure that revoking the lock stops the Reactor pipeline that runs under the
     * lock.
     *
     * <p>A revocation cancels the pipeline, but a cancelled step may keep running for a while. The library can see such
     * a step end only if the step is a blocking function, a coroutine or a transaction. So the result is true only if
     * a step of these kinds kept running from the revocation until the cancel. The cancel keeps later steps from
     * starting, so the end of that step is the end of the whole pipeline.
     */
    public boolean wasStoppedByRevocation() {
        // A revocation records the running steps first, and cancels the pipeline a moment later. In between, those
        // steps may finish, and the pipeline may start a step whose end the library cannot see. So check that the
        // cancel really reached one of the recorded steps.
        List<ActivityAwaitedAfterCancel> revoked = activitiesAtRevocation;
        return revoked != null && revoked.stream().anyMatch(ActivityAwaitedAfterCancel::wasToldToStop);
    }
}
