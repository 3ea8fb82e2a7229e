package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.HolderRelease;
import io.redislock.reactor.internal.operator.Steps;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The leases that this process holds on one key, oldest first. They are all of one kind: a single exclusive lease, read
 * locks, or permits. Not thread-safe.
 */
final class LocalKeyHolders {

    private @Nullable HeldLease oldest;
    /** The leases other than the oldest. Null until a second reader or permit holder is added. */
    private @Nullable Set<HeldLease> others;
    /**
     * Whether all holders have been told to verify their leases in Redis since the key last changed. A change of the
     * key makes the earlier results outdated, so each change notification resets this flag.
     */
    private boolean allChecked;

    @Nullable HeldLease oldest() {
        return oldest;
    }

    List<HeldLease> allLeases() {
        // A gauge calls this method for every held key, so the usual case avoids a stream.
        if (others == null) {
            return oldest == null ? List.of() : List.of(oldest);
        }
        return Stream.concat(Stream.ofNullable(oldest), others.stream()).toList();
    }

    boolean hasReaders() {
        return oldest != null && oldest.sharing().kind() == SharingMode.Kind.READERS;
    }

    /** Returns whether the holders in this process are enough to keep the waiter out, whatever Redis would reply. */
    boolean isBusyFor(Waiter waiter) {
        SharingMode wanted = waiter.sharing();
        int count = 1 + (others == null ? 0 : others.size());
        return oldest != null && (oldest.sharing().kind() != wanted.kind() || count >= wanted.maxHolders());
    }

    boolean hasLockVersusSemaphoreConflict(Waiter waiter) {
        return oldest != null && !oldest.sharing().isAllowedOnSameKeyAs(waiter.sharing());
    }

    /**
     * Adds a newly acquired lease. Earlier leases that cannot coexist with it must have lost the key without noticing,
     * so they are removed and told of their loss.
     */
    void addAndDisplaceIncompatibleHolders(HeldLease lease, Steps steps) {
        if (oldest != null && lease.sharing().isShared() && lease.sharing().kind() == oldest.sharing().kind()) {
            if (others == null) {
                others = new LinkedHashSet<>();
            }
            others.add(lease);
            return;
        }
        if (oldest != null) {
            allLeases().forEach(earlier -> steps.then(earlier::takenOver));
        }
        oldest = lease;
        others = null;
    }

    /**
     * Hands the lease that is being released to the first waiter, without releasing the key in Redis. Returns false if
     * a handoff is not possible.
     */
    boolean tryHandOff(HolderRelease release, WaitQueue waiters, Steps steps) {
        Waiter next = waiters.first();
        if (next == null || next.isRejectedByClosing() || oldest != release.held()) {
            return false;
        }
        HeldLease lease = release.handOnTo(next.options);
        if (lease == null) {
            return false;
        }
        oldest = lease;
        next.countAttempt();
        waiters.remove(next);
        steps.send(() -> release.handedOnTo(lease));
        steps.then(() -> next.signalAcquired(lease));
        return true;
    }

    /** Removes the lease, and returns whether it was one of the holders. */
    boolean remove(HeldLease lease) {
        if (lease != oldest) {
            return others != null && others.remove(lease);
        }
        oldest = null;
        if (others != null && !others.isEmpty()) {
            oldest = others.iterator().next();
            others.remove(oldest);
        }
        return true;
    }

    /**
     * Makes the oldest holder in this process check that it still owns its lease, after the key has changed in Redis.
     * One holder is enough to detect a deletion of the key; if its lease is lost, the others check theirs too. Checking
     * all holders each time would be too costly, because a key with readers or permits changes constantly.
     */
    void checkOwnershipOfOldest(Steps steps) {
        allChecked = false;
        if (oldest != null) {
            steps.then(oldest::keyChanged);
        }
    }

    void checkOwnershipOfAll(Steps steps) {
        allChecked = true;
        allLeases().forEach(holder -> steps.then(holder::keyChanged));
    }

    /**
     * Removes a lost lease, and makes the other holders verify theirs, because the cause of the loss, such as a
     * deletion of the key, may have ended their leases too.
     */
    void removeLostLeaseAndVerifyOthers(HeldLease lease, Steps steps) {
        if (!remove(lease)) {
            return;
        }
        if (!allChecked) {
            checkOwnershipOfAll(steps);
        } else if (oldest != null) {
            // All holders were already told to verify their leases, and Redis has reported no change of the key since.
            // But Redis does not report every change, so the key may have been deleted in the meantime. A deletion ends
            // all leases at once, so one check is enough to detect it: only the oldest holder verifies again.
            steps.then(oldest::keyChanged);
        }
    }
}
