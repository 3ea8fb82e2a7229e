package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.connection.RedisEndpointConnector;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Replaces a working connection whose address now leads to another node, as a DNS name does after a failover. The old
 * node stays up, so the connection does not break, and the slot map cannot notice the change because it knows only
 * addresses. The signs of such a change are:
 * <ul>
 * <li>A node redirects a command to the very address that the command was sent to.
 * <li>The connected node has no slots, while the slot map still has some at its address.
 * <li>A reply to CLUSTER NODES lists a master with another node ID at the address.
 * </ul>
 * None of these signs is proof. A second connection is therefore opened to the address, and replaces the first only if
 * it reaches a primary with another node ID.
 */
final class RepointedAddressReconnector {

    /**
     * The interval is fixed, because the name may be switched at any time after a failover. Commands fail until a check
     * notices the switch, so a growing backoff would prolong the outage.
     */
    private static final Duration MIN_CHECK_INTERVAL = Duration.ofSeconds(1);
    private static final Duration CHECK_TIMEOUT = Duration.ofSeconds(5);

    private final ClusterTopologyReader topologyReader;
    private final Map<String, PrimaryConnection> connections;
    private final Function<RedisEndpointConnector, Mono<StatefulRedisConnection<String, String>>> connector;
    /** The node that last answered at each address, or until then the first one that any view listed there. */
    private final Map<String, String> nodeIdsByAddress = new ConcurrentHashMap<>();
    private final Map<String, FailedFeatureRetryBackoff> pauses = new ConcurrentHashMap<>();
    private final Set<String> addressesBeingChecked = ConcurrentHashMap.newKeySet();

    RepointedAddressReconnector(ClusterTopologyReader topologyReader, Map<String, PrimaryConnection> connections,
            Function<RedisEndpointConnector, Mono<StatefulRedisConnection<String, String>>> connector) {
        this.topologyReader = topologyReader;
        this.connections = connections;
        this.connector = connector;
    }

    /** The caller must already have merged {@code view} into {@code slots}. */
    void checkSuspectAddresses(TopologyView view, SlotMap slots) {
        nodeIdsByAddress.put(view.sourceAddress(), view.sourceNodeId());
        if (view.sourceNodeSlots().isEmpty() && slots.masterAddresses().contains(view.sourceAddress())) {
            reconnectIfRepointed(view.sourceAddress());
        }
        view.forEachMaster((address, id) -> {
            if (!nodeIdsByAddress.computeIfAbsent(address, unknown -> id).equals(id)) {
                reconnectIfRepointed(address);
            }
        });
    }

    /**
     * Checks the address in the background, unless a check is running or has just run. Skipping is safe: if the
     * connection is wrong, the next redirect or refresh calls this method again.
     */
    void reconnectIfRepointed(String address) {
        PrimaryConnection master = connections.get(address);
        StatefulRedisConnection<String, String> oldConnection = master == null ? null : master.connection();
        FailedFeatureRetryBackoff pause = pauses.computeIfAbsent(address,
                first -> new FailedFeatureRetryBackoff(TimeSource.SYSTEM, MIN_CHECK_INTERVAL, MIN_CHECK_INTERVAL));
        if (master == null || oldConnection == null || !master.isConnected() || pause.isPaused()
                || !addressesBeingChecked.add(address)) {
            return;
        }
        pause.onFailure();
        connector.apply(topologyReader.endpointAt(address))
                .flatMap(newConnection -> reachesAnotherNode(address, newConnection, oldConnection)
                        .doOnNext(another -> {
                    if (!another) {
                        Sockets.closeConnection(newConnection);
                    } else if (master.replace(oldConnection, newConnection)) {
                        LOG.info("{} leads to another node now, and was connected to again", address);
                    }
                }))
                .doFinally(end -> addressesBeingChecked.remove(address))
                .subscribe(null, failure -> LOG.debug("No other primary at {}: {}", address, failure.toString()));
    }

    private Mono<Boolean> reachesAnotherNode(String address, StatefulRedisConnection<String, String> newConnection,
            StatefulRedisConnection<String, String> oldConnection) {
        return Mono.zip(topologyReader.queryView(address, newConnection).map(TopologyView::sourceNodeId)
                .filter(id -> !id.isEmpty()),
                        topologyReader.queryView(address, oldConnection).map(TopologyView::sourceNodeId))
                .map(both -> {
                    nodeIdsByAddress.put(address, both.getT1());
                    return !both.getT1().equals(both.getT2());
                })
                .timeout(CHECK_TIMEOUT, Mono.empty(), TimeSource.SYSTEM.timerScheduler())
                .defaultIfEmpty(false);
    }
}
