package io.redislock.reactor.internal.work;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Tracks whether the work (the application's code under a lock) has really stopped after the lock was revoked. To
 * revoke a lock is to cancel its work from outside, so that the key becomes free.
 *
 * <p>Cancelled work can keep running for a while, for example to finish a slow database commit. So the library keeps
 * renewing the key until it releases the lock on behalf of the work. That release deletes the key only if the work is
 * known to have stopped. Otherwise the key is left to expire. If the work holds several keys, this applies to all of
 * them.
 *
 * <p>Only a blocking function, a coroutine or a transaction reports that it has stopped (see
 * {@link ActivityAwaitedAfterCancel}). A cancelled publisher gives no such signal.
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
     * Returns whether revoking the lock is known to have stopped the pipeline that runs under it.
     *
     * <p>The cancel arrives a moment after the revocation. In that gap, the current step (a blocking function,
     * coroutine or transaction) may finish, and the next step may start. So the result is true only if a step ran from
     * the revocation until the cancel.
     */
    public boolean wasStoppedByRevocation() {
        List<ActivityAwaitedAfterCancel> revoked = activitiesAtRevocation;
        return revoked != null && revoked.stream().anyMatch(ActivityAwaitedAfterCancel::wasToldToStop);
    }
}
