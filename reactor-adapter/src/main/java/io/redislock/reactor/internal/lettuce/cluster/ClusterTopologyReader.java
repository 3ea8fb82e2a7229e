package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode;
import io.redislock.reactor.internal.lettuce.command.LettuceReactiveApiShim;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import io.redislock.reactor.internal.lettuce.connection.HiddenField;
import io.redislock.reactor.internal.lettuce.connection.OptionsMirroringClient;
import io.redislock.reactor.internal.lettuce.connection.RedisEndpointConnector;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.thread.LibraryThreads;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Connects to the nodes of a Cluster and reads the topology that each node reports in CLUSTER NODES.
 *
 * <p>The library does not use Lettuce's own topology refresh, because that refresh waits for a reply from every node. A
 * single frozen node would delay the result for the whole timeout that is set in the {@code RedisURI}.
 */
final class ClusterTopologyReader {

    /**
     * How many nodes a topology refresh picks at random to query: up to this many connected nodes, and up to this many
     * unconnected ones. The limit keeps the cost of a refresh from growing with the Cluster.
     */
    private static final int SAMPLE_SIZE = 3;

    /** The logger. Its name differs from the class's name and must not change, because operators filter by it. */
    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.internal.lettuce.cluster.ClusterNodes");

    private final RedisClusterClient cluster;
    private final RedisClient client;
    private final List<RedisURI> seeds;
    private final Map<String, RedisEndpointConnector> endpoints = new ConcurrentHashMap<>();
    /** The addresses that are being queried on a temporary connection right now. */
    private final Set<String> temporaryConnectionAddresses = ConcurrentHashMap.newKeySet();
    private volatile List<RedisClusterNode> lastSeenNodes = List.of();

    /**
     * Creates a reader that starts from the seed addresses of the application's client.
     *
     * @param cluster the application's Cluster client, which must have loaded its partitions
     * @param client the standalone client that connects to the individual nodes
     */
    ClusterTopologyReader(RedisClusterClient cluster, RedisClient client) {
        this.cluster = cluster;
        this.client = client;
        this.seeds = seedUrisOf(cluster);
    }

    static List<RedisURI> seedUrisOf(RedisClusterClient cluster) {
        List<RedisURI> seeds = new ArrayList<>();
        Object uris = HiddenField.CLUSTER_URIS.of(cluster, "the credentials of the client");
        ((Iterable<?>) uris).forEach(uri -> seeds.add((RedisURI) uri));
        return seeds;
    }

    /**
     * Creates a standalone client for connecting to individual nodes. The Cluster client is not suitable, because its
     * connections follow redirects by themselves.
     */
    static RedisClient createNodeClient(RedisClusterClient cluster) {
        return new OptionsMirroringClient(cluster, cluster.getResources(), new RedisURI());
    }

    ClientOptions clientOptions() {
        return client.getOptions();
    }

    /**
     * Returns the endpoint for a node's address. As in Lettuce, all nodes get the credentials and TLS settings of the
     * first seed URI.
     */
    RedisEndpointConnector endpointAt(String address) {
        return endpoints.computeIfAbsent(address,
                key -> new RedisEndpointConnector(client, Redirection.uri(key, seeds.get(0))));
    }

    /**
     * Sends CLUSTER NODES to a random sample of the nodes, and emits each node's description of the Cluster as it
     * arrives. A node that fails is left out.
     *
     * @param open the working connections by address, of which a random sample is queried
     * @param suspects addresses that are queried in addition to the sample, if they have a working connection
     * @param mayConnectTo tests whether an address without a working connection may be sampled too. Such an address is
     *     queried on a temporary connection.
     */
    Flux<TopologyView> queryRandomSampleOfNodes(Map<String, StatefulRedisConnection<String, String>> open,
            Set<String> suspects, Predicate<String> mayConnectTo) {
        Set<String> sources = new HashSet<>(suspects);
        sources.retainAll(open.keySet());
        sources.addAll(randomSample(open.keySet().stream()));
        sources.addAll(randomSample(Stream.concat(seeds.stream(), knownNodes().map(RedisClusterNode::getUri))
                .map(Redirection::address)
                .filter(address -> mayConnectTo.test(address) && !open.containsKey(address)
                        && !temporaryConnectionAddresses.contains(address))));
        return Flux.fromIterable(sources).flatMap(source -> {
            StatefulRedisConnection<String, String> connection = open.get(source);
            return connection == null ? queryViewOnTemporaryConnection(source) : queryView(source, connection);
        });
    }

    /** Emits one node's view of the topology, or completes empty if the query fails. */
    Mono<TopologyView> queryView(String source, StatefulRedisConnection<String, String> open) {
        return parseView(source, Mono.defer(() -> LettuceReactiveApiShim.commandsOf(open).clusterNodes()));
    }

    /**
     * Opens a temporary connection to a node to read its view of the topology. Other refreshes skip the address until
     * the query has ended, because further handshakes with that node would only slow down this one.
     */
    private Mono<TopologyView> queryViewOnTemporaryConnection(String source) {
        return parseView(source, Mono.using(() -> temporaryConnectionAddresses.add(source),
                added -> endpointAt(source).queryOnTemporaryConnection(redis -> redis.clusterNodes()),
                added -> temporaryConnectionAddresses.remove(source)));
    }

    private Mono<TopologyView> parseView(String source, Mono<String> clusterNodes) {
        return clusterNodes.publishOn(LibraryThreads.internalBlockingTaskScheduler())
                .map(reply -> acceptIfSameCluster(TopologyView.parse(source, reply, nodeFilter())))
                .doOnError(failure -> LOG.debug("No topology from {}: {}", source, failure.getMessage()))
                .onErrorComplete();
    }

    private Predicate<RedisClusterNode> nodeFilter() {
        return cluster.getOptions() instanceof ClusterClientOptions options ? options.getNodeFilter() : node -> true;
    }

    /**
     * Returns the given view of the topology if the node that sent it belongs to our Cluster, and otherwise an empty
     * view. The check is needed because another Cluster may have taken over an old address, and must not get our
     * commands. A node counts as ours if its address is one of the configured ones, or if its view lists a node ID that
     * we already know.
     */
    private TopologyView acceptIfSameCluster(TopologyView view) {
        Set<String> ids = knownNodes().map(RedisClusterNode::getNodeId).collect(Collectors.toSet());
        if (seeds.stream().map(Redirection::address).noneMatch(view.sourceAddress()::equals)
                && view.nodes().stream().map(RedisClusterNode::getNodeId).noneMatch(ids::contains)) {
            return new TopologyView(view.sourceAddress(), List.of());
        }
        // A view without any slots comes from a node that was removed from the Cluster, and is not remembered.
        if (!view.nodes().stream().allMatch(RedisClusterNode::hasNoSlots)) {
            lastSeenNodes = view.nodes();
        }
        return view;
    }

    private Stream<RedisClusterNode> knownNodes() {
        return Stream.concat(lastSeenNodes.stream(), List.copyOf(cluster.getPartitions()).stream());
    }

    private static List<String> randomSample(Stream<String> addresses) {
        List<String> all = new ArrayList<>(addresses.distinct().toList());
        Collections.shuffle(all);
        return all.subList(0, Math.min(SAMPLE_SIZE, all.size()));
    }

    Mono<Void> shutDownNodeClient() {
        return Mono.fromFuture(client::shutdownAsync);
    }
}
