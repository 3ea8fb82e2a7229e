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
    /** Whether all holders have been told to verify their leases since the key last changed. */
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

    /** Earlier leases that cannot coexist with the new one must have lost the key without noticing. */
    void addHolder(HeldLease lease, Steps steps) {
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
     * After a change of the key, one holder is enough to detect a deletion; if its lease is lost, the others check
     * theirs too. Checking all holders each time would be too costly, because a shared key changes constantly.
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

    /** The cause of a loss, such as a deletion of the key, may have ended the other leases too. */
    void removeLostLease(HeldLease lease, Steps steps) {
        if (!remove(lease)) {
            return;
        }
        if (!allChecked) {
            checkOwnershipOfAll(steps);
        } else if (oldest != null) {
            // Redis does not report every change, so the key may have been deleted since all holders were checked.
            steps.then(oldest::keyChanged);
        }
    }
}
