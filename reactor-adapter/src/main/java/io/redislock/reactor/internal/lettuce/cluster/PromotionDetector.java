package io.redislock.reactor.internal.lettuce.cluster;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.HashSet;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Tells a failover, which can lose locks, from a migration of slots, which cannot. A node was promoted if it gets its
 * first slots, and either was last seen as a replica, or succeeds a master whose connection has failed.
 */
final class PromotionDetector {

    private final SlotMap slots;
    private final Consumer<String> onPromoted;
    @GuardedBy("this")
    private Set<String> masters;
    /** The client's own view of the nodes is not used, because it may show a failover of long ago. */
    @GuardedBy("this")
    private final Set<String> replicas = new HashSet<>();

    PromotionDetector(SlotMap slots, Consumer<String> onPromoted) {
        this.slots = slots;
        this.onPromoted = onPromoted;
        this.masters = slots.masterAddresses();
    }

    void onMovedRedirect(String target) {
        if (removeReplica(target)) {
            onPromoted.accept(target);
        }
    }

    private synchronized boolean removeReplica(String address) {
        return replicas.remove(address);
    }

    /** @param masterFailed whether the merge has taken slots from a master whose connection has failed */
    void onViewMerged(TopologyView view, boolean masterFailed) {
        Set<String> promoted;
        synchronized (this) {
            Set<String> present = slots.masterAddresses();
            promoted = new HashSet<>(present);
            promoted.removeAll(masters);
            if (!masterFailed) {
                promoted.retainAll(replicas);
            }
            masters = present;
            replicas.addAll(view.replicaAddresses());
            replicas.removeAll(present);
        }
        promoted.forEach(onPromoted);
    }
}
