package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.Sharing;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.operator.Steps;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The leases that this process holds on one key, all of one kind, oldest first. Not thread-safe. */
final class Holders {

    private @Nullable HeldLease oldest;
    /** Created for the second reader or permit. */
    private @Nullable Set<HeldLease> others;

    @Nullable HeldLease oldest() {
        return oldest;
    }

    List<HeldLease> all() {
        return Stream.concat(Stream.ofNullable(oldest), others == null ? Stream.empty() : others.stream()).toList();
    }

    boolean areReaders() {
        return oldest != null && oldest.sharing().kind() == Sharing.Kind.READERS;
    }

    /** Whether these holders alone make the key busy for a waiter. */
    boolean keepOut(@Nullable Waiter waiter) {
        return oldest != null && (waiter == null || waiter.sharing().kind() != oldest.sharing().kind()
                || waiter.sharing().limit() <= 1 + (others == null ? 0 : others.size()));
    }

    boolean areIncompatibleWith(Waiter waiter) {
        return oldest != null && !oldest.sharing().isCompatibleWith(waiter.sharing());
    }

    /** Holders that cannot share the key with the new one have lost it, and do not know it yet. */
    void add(HeldLease lease, Steps steps) {
        if (oldest != null && lease.sharing().isShared() && lease.sharing().kind() == oldest.sharing().kind()) {
            if (others == null) {
                others = new LinkedHashSet<>();
            }
            others.add(lease);
            return;
        }
        if (oldest != null) {
            all().forEach(earlier -> steps.then(earlier::takenOver));
        }
        replaceBy(lease);
    }

    void replaceBy(HeldLease lease) {
        oldest = lease;
        others = null;
    }

    /** Returns whether the lease was among them. */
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
}
