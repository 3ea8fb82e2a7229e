package io.redislock.reactor.internal.work;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A call's scope, as seen by the holder of its lease, which drains and revokes it. It tracks whether the work has
 * really stopped after a revocation, which cancels the work.
 *
 * <p>Cancelled work can keep running, for example to finish a slow commit, and deleting the key then would let the next
 * holder run alongside it. Only activities report their end after a cancel, so this class remembers those that are
 * running at the revocation. The cancel reaches the work slightly later, so there are two cases:
 * <ul>
 * <li>One of them is still running when the cancel arrives. Nothing new starts after that, so its end is the end of the
 *     work. The key is renewed until then, and then deleted.
 * <li>None was running, or all of them finished before the cancel arrived. The cancel may have reached an ordinary
 *     publisher, whose end cannot be seen. Renewal stops, and the key is left to expire.
 * </ul>
 * If the work holds several keys, these rules apply to all of them.
 *
 * <p>{@link WorkScope} extends this class to save one object per call.
 */
public abstract class HoldersWork {

    @GuardedBy("this")
    private @Nullable Set<ActivityAwaitedAfterCancel> activities;
    private volatile @Nullable List<ActivityAwaitedAfterCancel> activitiesAtRevocation;

    /** Whether the work has begun and not yet ended. The result changes only under the scope's monitor. */
    public abstract boolean isRunning();

    public abstract boolean isLeaderTerm();

    public abstract boolean isRunningWithFinishOnCancel();

    public abstract boolean isInStream();

    /** From now on, the drain treats a stream that may be endless like a leader's term. Returns whether this is one. */
    public abstract boolean markOverdueIfStream();

    synchronized void setActivityRegistered(ActivityAwaitedAfterCancel activity, boolean registered) {
        if (registered && isRunning()) {
            activities = activities == null ? new HashSet<>(2) : activities;
            activities.add(activity);
        } else if (activities != null) {
            activities.remove(activity);
        }
    }

    /** Includes the activities under nested locks. */
    public synchronized List<ActivityAwaitedAfterCancel> runningActivities() {
        return activities == null ? List.of() : List.copyOf(activities);
    }

    public synchronized void markRevoked() {
        if (isRunning() && activitiesAtRevocation == null) {
            activitiesAtRevocation = runningActivities();
        }
    }

    public boolean isRevoked() {
        return activitiesAtRevocation != null;
    }

    /** Whether the cancel has reached an activity that was running at the revocation. */
    public boolean wasStoppedByRevocation() {
        List<ActivityAwaitedAfterCancel> revoked = activitiesAtRevocation;
        return revoked != null && revoked.stream().anyMatch(ActivityAwaitedAfterCancel::wasToldToStop);
    }
}
