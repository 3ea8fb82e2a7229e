package io.redislock.reactor.internal.work;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Tracks whether the work (the application's code under a lock) has really stopped after the lock was revoked. To
 * revoke a lock is to cancel its work from outside, so that the key becomes free.
 *
 * <p>Cancelled work can keep running for a while, for example to finish a slow database commit. Deleting the key during
 * that time would let the next holder run alongside the work. So the library deletes the key only if the work is known
 * to have stopped. That depends on which kind of code was running from the revocation until the cancel:
 * <ul>
 * <li>A blocking function, a coroutine or a transaction reports its end even after a cancel (see
 *     {@link ActivityAwaitedAfterCancel}). The library renews the key until that report arrives, and then deletes the
 *     key.
 * <li>An ordinary publisher reports nothing after a cancel, so the library cannot know when it has stopped. The library
 *     stops renewing the key and leaves it to expire.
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
     * Returns whether revoking the lock is known to have stopped the Reactor pipeline that runs under that lock.
     *
     * <p>Revoking first records the running steps (blocking functions, coroutines and transactions), and cancels the
     * pipeline a moment later. The result is true if a recorded step was still running at that cancel. If the recorded
     * steps had all finished, the pipeline may have moved on to a step whose end the library cannot observe.
     */
    public boolean wasStoppedByRevocation() {
        List<ActivityAwaitedAfterCancel> revoked = activitiesAtRevocation;
        return revoked != null && revoked.stream().anyMatch(ActivityAwaitedAfterCancel::wasToldToStop);
    }
}
