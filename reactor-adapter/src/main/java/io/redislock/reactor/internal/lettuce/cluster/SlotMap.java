package io.redislock.reactor.internal.lettuce.cluster;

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
     * For each slot, when its master last changed, as a value of the counter {@link #logicalTime}. A topology refresh
     * skips the slots that have changed since it began, so that a slow refresh cannot overwrite newer information.
     */
    private final long[] changedAt = new long[SlotHash.SLOT_COUNT];
    /**
     * For each slot, the last conflict in which nodes reported different masters for it, and which master won. This is
     * kept between topology refreshes. Otherwise a node with outdated information that answers first would move the
     * slot back to the losing master in every refresh.
     */
    private final @Nullable ClaimConflict[] conflicts = new ClaimConflict[SlotHash.SLOT_COUNT];
    private long logicalTime;
    private BitSet movedSlots = new BitSet();

    /**
     * Creates the map from a list of nodes. A slot without a master is assigned to an arbitrary node, which will reject
     * or redirect its commands.
     */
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

    /**
     * Assigns a slot to the target of a MOVED redirect. The redirect is ignored if the slot is no longer assigned to
     * the node that sent it.
     */
    synchronized void applyMovedRedirect(int slot, String from, String to) {
        if (masterOf(slot).equals(from) && !to.equals(from)) {
            setMasterAndRecordMove(slot, to, ++logicalTime);
        }
    }

    /** Returns the slots that have changed their master since the last call, and forgets them. */
    synchronized BitSet takeMovedSlots() {
        BitSet taken = movedSlots;
        movedSlots = new BitSet();
        return taken;
    }

    synchronized ViewMerger createMergerForRefresh() {
        return new ViewMerger(++logicalTime);
    }

    private void setMasterAndRecordMove(int slot, String master, long at) {
        masters.set(slot, master);
        changedAt[slot] = at;
        movedSlots.set(slot);
    }

    /** The master that a CLUSTER NODES reply names for a slot, and that master's configuration epoch. */
    private record SlotClaim(String master, long epoch) {
    }

    private record ClaimConflict(SlotClaim winner, SlotClaim loser) {

        /**
         * Returns whether a node's claim about a slot's master is outdated. That is the case if the claim has already
         * lost to one with a higher configuration epoch, and the node has not yet seen that epoch.
         *
         * @param newestEpoch the highest epoch that the node knows
         */
        boolean isStaleClaim(SlotClaim claim, long newestEpoch) {
            return claim.equals(loser) && newestEpoch < winner.epoch();
        }
    }

    /**
     * Updates the slot map from the nodes' replies to CLUSTER NODES during one topology refresh. If the replies name
     * different masters for a slot, this class prefers the master with the highest configuration epoch, as Redis does.
     */
    final class ViewMerger {

        private final long startTime;
        private final @Nullable SlotClaim[] claims = new SlotClaim[SlotHash.SLOT_COUNT];
        private final Map<String, BitSet> selfReportedSlots = new HashMap<>();

        private ViewMerger(long startTime) {
            this.startTime = startTime;
        }

        /**
         * Updates the slot map from one node's reply to CLUSTER NODES. Returns the addresses of the masters from which
         * this update has moved a slot to another master.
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
                    // A node may report a new master for this slot, but that node's information may be outdated. So
                    // accept the new master only in one of these cases:
                    // - There is no working connection to the old master.
                    // - The old master has itself reported that it no longer has the slot.
                    // - The old master was put in the map earlier in this same topology refresh. That entry came from
                    //   another node's reply, which may be just as outdated.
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

        private boolean hasGivenUpSlot(String master, int slot) {
            BitSet own = selfReportedSlots.get(master);
            return own != null && !own.get(slot);
        }
    }
}
