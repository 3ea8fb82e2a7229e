package io.redislock.reactor.internal.work;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Tracks whether work has really stopped after its lock was revoked, which cancels the work.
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
abstract class RevokedWorkStopTracker implements HoldersWork {

    @GuardedBy("this")
    private @Nullable Set<ActivityAwaitedAfterCancel> activities;
    private volatile @Nullable List<ActivityAwaitedAfterCancel> activitiesAtRevocation;

    synchronized void setActivityRegistered(ActivityAwaitedAfterCancel activity, boolean registered) {
        if (registered && isRunning()) {
            activities = activities == null ? new HashSet<>(2) : activities;
            activities.add(activity);
        } else if (activities != null) {
            activities.remove(activity);
        }
    }

    @Override
    public synchronized List<ActivityAwaitedAfterCancel> runningActivities() {
        return activities == null ? List.of() : List.copyOf(activities);
    }

    @Override
    public synchronized void markRevoked() {
        if (isRunning() && activitiesAtRevocation == null) {
            activitiesAtRevocation = runningActivities();
        }
    }

    @Override
    public boolean isRevoked() {
        return activitiesAtRevocation != null;
    }

    @Override
    public boolean wasStoppedByRevocation() {
        List<ActivityAwaitedAfterCancel> revoked = activitiesAtRevocation;
        return revoked != null && revoked.stream().anyMatch(ActivityAwaitedAfterCancel::wasToldToStop);
    }
}
