package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Updates the slot map in the background, once for a burst of requests. Each view takes effect as it arrives and
 * refreshes may overlap, so a frozen node delays nothing.
 */
final class TopologyRefresh {

    private final SlotMap slots;
    private final ClusterNodes nodes;
    private final Map<String, PrimaryConnection> connections;
    private final AddressCheck addresses;
    private final Runnable onMove;
    private final Throttle throttle = new Throttle(this::run);
    private final Set<String> suspects = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean wide = new AtomicBoolean();
    private volatile boolean stopped;

    TopologyRefresh(SlotMap slots, ClusterNodes nodes, Map<String, PrimaryConnection> connections,
            AddressCheck addresses, Runnable onMove) {
        this.slots = slots;
        this.nodes = nodes;
        this.connections = connections;
        this.addresses = addresses;
        this.onMove = onMove;
    }

    /** Requests a refresh that also asks this master, which seems to have lost slots. */
    void suspect(String master, boolean widely) {
        suspects.add(master);
        request(widely);
    }

    /** Requests a refresh. A wide one also asks nodes to which there is no connection. */
    void request(boolean widely) {
        if (widely) {
            wide.set(true);
        }
        throttle.request();
    }

    void stop() {
        stopped = true;
    }

    private void run() {
        if (stopped) {
            return;
        }
        Set<String> asked = Set.copyOf(suspects);
        suspects.removeAll(asked);
        SlotMap.Refresh refresh = slots.beginRefresh();
        boolean widely = wide.getAndSet(false);
        nodes.views(serving(), asked, address -> widely && !isConnecting(address))
                .filter(view -> !stopped)
                .subscribe(view -> {
                    refresh.apply(view, serving().keySet()).forEach(this::lostSlots);
                    addresses.inspect(view, slots);
                });
    }

    /** A master that is being connected to is not asked: a second handshake would only slow down the first. */
    private boolean isConnecting(String address) {
        PrimaryConnection master = connections.get(address);
        return master != null && master.isConnecting();
    }

    private void lostSlots(String master) {
        PrimaryConnection connection = connections.get(master);
        if (connection != null && !connection.isConnected()) {
            connection.disconnect(); // it will not redirect the commands that wait for it, so they are routed anew
        }
        onMove.run();
    }

    private Map<String, StatefulRedisConnection<String, String>> serving() {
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
