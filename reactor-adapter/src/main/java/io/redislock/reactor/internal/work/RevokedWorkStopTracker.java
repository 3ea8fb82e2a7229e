package io.redislock.reactor.internal.work;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Tracks whether the <i>work</i>, the application's Reactor pipeline that runs under a lock, has really stopped after
 * the lock was revoked. To revoke a lock is to take it from its holder on request, which cancels the work.
 *
 * <p>Cancelled work can keep running for a while, for example to finish a slow database commit. Deleting the lock's
 * Redis key during that time would let the next holder run alongside the work. So the library deletes the key only if
 * the work is known to have stopped.
 *
 * <p>An ordinary publisher gives no signal after a cancel. Only three kinds of code in a pipeline still report their
 * end: a blocking function, a coroutine and a transaction. These are called <i>activities</i> (see
 * {@link ActivityAwaitedAfterCancel}). This class remembers which activities are running at the moment of the
 * revocation. The cancel reaches the work slightly later, so there are two cases:
 * <ul>
 * <li>One of the remembered activities is still running when the cancel arrives. The library renews the key until that
 *     activity reports its end, and then deletes the key.
 * <li>No activity was running, or all of them finished before the cancel arrived. The cancel may then have reached an
 *     ordinary publisher, and the library cannot know when that publisher has stopped. So the library stops renewing
 *     the key and leaves the key to expire.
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
     * Returns whether the library can tell when the Reactor pipeline under a revoked lock has really stopped.
     *
     * <p>Revoking a lock takes it from its holder, and cancels the holder's pipeline slightly later. Cancelled code may
     * keep running, and only blocking functions, coroutines and transactions still report their end. The result is true
     * if one of these was running at the revocation, and was still running at the cancel. Nothing new starts after the
     * cancel, so its end is the end of the whole pipeline.
     */
    public boolean wasStoppedByRevocation() {
        // The blocking functions, coroutines and transactions that were running at the revocation may have finished
        // before the cancel arrived. The pipeline may then have started a publisher whose end the library cannot see.
        // So check that the cancel really reached one of them.
        List<ActivityAwaitedAfterCancel> revoked = activitiesAtRevocation;
        return revoked != null && revoked.stream().anyMatch(ActivityAwaitedAfterCancel::wasToldToStop);
    }
}
