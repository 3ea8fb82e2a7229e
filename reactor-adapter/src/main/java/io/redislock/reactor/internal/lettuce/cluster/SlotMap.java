package io.redislock.reactor.internal.lettuce.cluster;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** The address of each slot's master, learned from redirects and from the topology. Reading takes no lock. */
final class SlotMap {

    private final AtomicReferenceArray<String> masters = new AtomicReferenceArray<>(SlotHash.SLOT_COUNT);
    /**
     * The {@link #logicalTime} at which each slot's master last changed. A refresh skips the slots that have changed
     * since it began, so that a slow refresh cannot overwrite newer information.
     */
    @GuardedBy("this")
    private final long[] changedAt = new long[SlotHash.SLOT_COUNT];
    /**
     * The last conflict over each slot is kept between refreshes. Otherwise an outdated node that answers first would
     * move the slot back to the losing master in every refresh.
     */
    private final @Nullable ClaimConflict[] conflicts = new ClaimConflict[SlotHash.SLOT_COUNT];
    @GuardedBy("this")
    private long logicalTime;
    @GuardedBy("this")
    private BitSet movedSlots = new BitSet();

    /** A slot without a master is assigned to an arbitrary node, which will reject or redirect its commands. */
    SlotMap(List<RedisClusterNode> nodes) {
        String any = Redirection.address(nodes.get(0).getUri());
        IntStream.range(0, SlotHash.SLOT_COUNT).forEach(slot -> masters.set(slot, any));
        for (RedisClusterNode node : nodes) {
            String address = Redirection.address(node.getUri());
            node.forEachSlot(slot -> masters.set(slot, address));
        }
    }

    String masterOf(int slot) {
        return masters.get(slot);
    }

    Set<String> masterAddresses() {
        return IntStream.range(0, SlotHash.SLOT_COUNT).mapToObj(masters::get).collect(Collectors.toSet());
    }

    synchronized void applyMovedRedirect(int slot, String from, String to) {
        if (masterOf(slot).equals(from) && !to.equals(from)) {
            setMasterAndRecordMove(slot, to, ++logicalTime);
        }
    }

    synchronized BitSet takeMovedSlots() {
        BitSet taken = movedSlots;
        movedSlots = new BitSet();
        return taken;
    }

    synchronized ViewMerger createMergerForRefresh() {
        return new ViewMerger(++logicalTime);
    }

    @GuardedBy("this")
    private void setMasterAndRecordMove(int slot, String master, long at) {
        masters.set(slot, master);
        changedAt[slot] = at;
        movedSlots.set(slot);
    }

    /** The master that a view names for a slot, and that master's configuration epoch. */
    private record SlotClaim(String master, long epoch) {
    }

    private record ClaimConflict(SlotClaim winner, SlotClaim loser) {

        /**
         * A claim that has lost is stale unless its view's highest epoch, {@code newestEpoch}, has reached the
         * winner's.
         */
        boolean isStaleClaim(SlotClaim claim, long newestEpoch) {
            return claim.equals(loser) && newestEpoch < winner.epoch();
        }
    }

    /**
     * Applies the views of one refresh. If they name different masters for a slot, the one with the highest
     * configuration epoch is preferred, as in Redis.
     */
    final class ViewMerger {

        private final long startTime;
        private final @Nullable SlotClaim[] claims = new SlotClaim[SlotHash.SLOT_COUNT];
        @GuardedBy("SlotMap.this")
        private final Map<String, BitSet> selfReportedSlots = new HashMap<>();

        private ViewMerger(long startTime) {
            this.startTime = startTime;
        }

        /**
         * Returns the addresses of the masters that have lost a slot in this merge.
         *
         * @param serving the addresses of the masters that have a working connection
         */
        Set<String> mergeView(TopologyView view, Set<String> serving) {
            synchronized (SlotMap.this) {
                selfReportedSlots.put(view.sourceAddress(), view.sourceNodeSlots());
                long newestEpoch = view.nodes().stream().mapToLong(RedisClusterNode::getConfigEpoch).max().orElse(0);
                view.nodes().forEach(node -> addClaims(node, newestEpoch));
                Set<String> losers = new HashSet<>();
                for (int slot = 0; slot < claims.length; slot++) {
                    SlotClaim claim = claims[slot];
                    String current = masterOf(slot);
                    // The claim may be outdated, so a serving master keeps the slot until it has given the slot up
                    // itself. A master that this same refresh has entered gets no such protection, because its claim
                    // may be just as outdated.
                    if (claim != null && !claim.master().equals(current) && changedAt[slot] <= startTime
                            && (changedAt[slot] == startTime || !serving.contains(current)
                                    || hasGivenUpSlot(current, slot))) {
                        setMasterAndRecordMove(slot, claim.master(), startTime);
                        losers.add(current);
                    }
                }
                return losers;
            }
        }

        @GuardedBy("SlotMap.this")
        private void addClaims(RedisClusterNode node, long newestEpoch) {
            SlotClaim claim = new SlotClaim(Redirection.address(node.getUri()), node.getConfigEpoch());
            node.forEachSlot(slot -> {
                ClaimConflict settled = conflicts[slot];
                if (settled != null && settled.isStaleClaim(claim, newestEpoch)) {
                    return;
                }
                SlotClaim best = claims[slot];
                if (best != null && best.epoch() != claim.epoch() && !best.master().equals(claim.master())) {
                    conflicts[slot] = claim.epoch() > best.epoch()
                            ? new ClaimConflict(claim, best) : new ClaimConflict(best, claim);
                }
                if (best == null || claim.epoch() > best.epoch()) {
                    claims[slot] = claim;
                }
            });
        }

        @GuardedBy("SlotMap.this")
        private boolean hasGivenUpSlot(String master, int slot) {
            BitSet own = selfReportedSlots.get(master);
            return own != null && !own.get(slot);
        }
    }
}
