package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import reactor.core.publisher.Flux;

/**
 * Updates the {@link SlotMap} in the background, and combines a burst of requests into few refreshes. A frozen node
 * delays nothing: each view is applied as it arrives, and a new refresh can start before the last one has ended.
 */
final class TopologyRefresher {

    private final SlotMap slots;
    private final ClusterTopologyReader topologyReader;
    private final Map<String, PrimaryConnection> connections;
    private final RepointedAddressReconnector addressVerifier;
    private final PromotionDetector promotions;
    private final Runnable onSlotsMoved;
    private final CoalescingTask refreshTask = new CoalescingTask(this::refreshSlotMap);
    private final Set<String> suspectMasters = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean includeUnconnectedNodes = new AtomicBoolean();
    private volatile boolean stopped;

    TopologyRefresher(SlotMap slots, ClusterTopologyReader topologyReader, Map<String, PrimaryConnection> connections,
            RepointedAddressReconnector addressVerifier, PromotionDetector promotions, Runnable onSlotsMoved) {
        this.slots = slots;
        this.topologyReader = topologyReader;
        this.connections = connections;
        this.addressVerifier = addressVerifier;
        this.promotions = promotions;
        this.onSlotsMoved = onSlotsMoved;
    }

    /** Adds a master that seems to have lost slots to the random sample, if it has a working connection. */
    void requestRefreshIncluding(String master, boolean includeUnconnected) {
        suspectMasters.add(master);
        requestRefresh(includeUnconnected);
    }

    void requestRefresh(boolean includeUnconnected) {
        if (includeUnconnected) {
            includeUnconnectedNodes.set(true);
        }
        refreshTask.requestRun();
    }

    void stop() {
        stopped = true;
    }

    private void refreshSlotMap() {
        if (stopped) {
            return;
        }
        Set<String> mastersToQuery = Set.copyOf(suspectMasters);
        suspectMasters.removeAll(mastersToQuery);
        SlotMap.ViewMerger refresh = slots.createMergerForRefresh();
        boolean includeUnconnected = includeUnconnectedNodes.getAndSet(false);
        topologyReader.queryRandomSampleOfNodes(workingConnections(), mastersToQuery,
                address -> includeUnconnected && !isConnecting(address))
                .filter(view -> !stopped)
                .subscribe(view -> apply(view, refresh));
    }

    /** Emits the address of each node of this Cluster that answers, once its view has been applied. */
    Flux<String> refreshFromAllNodes() {
        SlotMap.ViewMerger refresh = slots.createMergerForRefresh();
        return topologyReader.queryAllNodes().filter(view -> !view.nodes().isEmpty())
                .doOnNext(view -> apply(view, refresh)).map(TopologyView::sourceAddress);
    }

    private void apply(TopologyView view, SlotMap.ViewMerger refresh) {
        Set<String> losers = refresh.mergeView(view, workingConnections().keySet());
        promotions.onViewMerged(view, losers.stream().anyMatch(this::hasFailed));
        losers.forEach(this::rerouteCommandsFrom);
        addressVerifier.checkSuspectAddresses(view, slots);
    }

    /** A refresh skips a master that is being connected to, because a second handshake would slow down the first. */
    private boolean isConnecting(String address) {
        PrimaryConnection master = connections.get(address);
        return master != null && master.isConnecting();
    }

    private boolean hasFailed(String address) {
        PrimaryConnection master = connections.get(address);
        return master != null && master.hasFailed();
    }

    private void rerouteCommandsFrom(String master) {
        PrimaryConnection connection = connections.get(master);
        if (connection != null && !connection.isConnected()) {
            // Commands are waiting for this unreachable master, which cannot answer them with a redirect. Disconnecting
            // makes them look up their slot's master again.
            connection.disconnect();
        }
        onSlotsMoved.run();
    }

    private Map<String, StatefulRedisConnection<String, String>> workingConnections() {
        Map<String, StatefulRedisConnection<String, String>> serving = new HashMap<>();
        connections.forEach((address, master) -> {
            StatefulRedisConnection<String, String> open = master.connection();
            if (open != null && master.isConnected()) {
                serving.put(address, open);
            }
        });
        return serving;
    }
}
