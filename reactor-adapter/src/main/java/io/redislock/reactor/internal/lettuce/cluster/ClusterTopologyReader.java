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
import io.redislock.reactor.internal.lettuce.connection.OptionsMirroringClient;
import io.redislock.reactor.internal.lettuce.connection.RedisEndpointConnector;
import io.redislock.reactor.internal.lettuce.socket.HiddenField;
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

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Connects to the nodes of a Cluster and reads their views of the topology.
 *
 * <p>Lettuce's own topology refresh is not used, because it waits for a reply from every node. A single frozen node
 * would delay its result for the whole timeout of the {@code RedisURI}.
 */
final class ClusterTopologyReader {

    /**
     * A refresh samples up to this many connected nodes and as many unconnected ones, so that its cost does not grow
     * with the Cluster.
     */
    private static final int SAMPLE_SIZE = 3;

    private final RedisClusterClient cluster;
    private final RedisClient client;
    private final List<RedisURI> seeds;
    private final Map<String, RedisEndpointConnector> endpoints = new ConcurrentHashMap<>();
    private final Set<String> temporaryConnectionAddresses = ConcurrentHashMap.newKeySet();
    private volatile List<RedisClusterNode> lastSeenNodes = List.of();

    /**
     * The application's {@code cluster} must have loaded its partitions. The standalone {@code client} connects to the
     * individual nodes.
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

    /** The Cluster client is not suitable, because its connections follow redirects by themselves. */
    static RedisClient createNodeClient(RedisClusterClient cluster) {
        return new OptionsMirroringClient(cluster, cluster.getResources(), new RedisURI());
    }

    ClientOptions clientOptions() {
        return client.getOptions();
    }

    /** As in Lettuce, all nodes get the credentials and TLS settings of the first seed URI. */
    RedisEndpointConnector endpointAt(String address) {
        return endpoints.computeIfAbsent(address,
                key -> new RedisEndpointConnector(client, Redirection.uri(key, seeds.get(0))));
    }

    /**
     * Emits each view as it arrives, and leaves out a node that fails.
     *
     * @param open the working connections by address
     * @param suspects addresses that are queried in addition to the sample, if they have a working connection
     * @param mayConnectTo tests whether an address without a working connection may be sampled
     */
    Flux<TopologyView> queryRandomSampleOfNodes(Map<String, StatefulRedisConnection<String, String>> open,
            Set<String> suspects, Predicate<String> mayConnectTo) {
        Set<String> sources = new HashSet<>(suspects);
        sources.retainAll(open.keySet());
        sources.addAll(randomSample(open.keySet().stream()));
        sources.addAll(randomSample(knownAddresses()
                .filter(address -> mayConnectTo.test(address) && !open.containsKey(address)
                        && !temporaryConnectionAddresses.contains(address))));
        return Flux.fromIterable(sources).flatMap(source -> {
            StatefulRedisConnection<String, String> connection = open.get(source);
            return connection == null ? queryUnconnectedNode(source) : queryView(source, connection);
        });
    }

    /** Likewise, but asks every seed and known node, on a temporary connection. */
    Flux<TopologyView> queryAllNodes() {
        return Flux.fromIterable(knownAddresses().distinct().toList()).flatMap(this::queryUnconnectedNode);
    }

    private Stream<String> knownAddresses() {
        return Stream.concat(seeds.stream(), knownNodes().map(RedisClusterNode::getUri)).map(Redirection::address);
    }

    Mono<TopologyView> queryView(String source, StatefulRedisConnection<String, String> open) {
        return parseView(source, Mono.defer(() -> LettuceReactiveApiShim.commandsOf(open).clusterNodes()));
    }

    /** Other refreshes skip the address meanwhile, because further handshakes would only slow this one down. */
    private Mono<TopologyView> queryUnconnectedNode(String source) {
        return parseView(source, Mono.using(() -> temporaryConnectionAddresses.add(source),
                added -> endpointAt(source).queryOnTemporaryConnection(redis -> redis.clusterNodes()),
                added -> temporaryConnectionAddresses.remove(source)));
    }

    private Mono<TopologyView> parseView(String source, Mono<String> clusterNodes) {
        return clusterNodes.publishOn(LibraryThreads.blockingTaskScheduler())
                .map(reply -> acceptIfSameCluster(TopologyView.parse(source, reply, nodeFilter())))
                .doOnError(failure -> LOG.debug("No topology from {}: {}", source, failure.toString()))
                .onErrorComplete();
    }

    private Predicate<RedisClusterNode> nodeFilter() {
        return cluster.getOptions() instanceof ClusterClientOptions options ? options.getNodeFilter() : node -> true;
    }

    /**
     * Returns an empty view for a node of another Cluster, which may have taken over an old address, and must not get
     * our commands.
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
