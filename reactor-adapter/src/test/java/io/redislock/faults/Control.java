package io.redislock.faults;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.async.RedisClusterAsyncCommands;
import io.lettuce.core.resource.ClientResources;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Plain Lettuce, with the same network and threads as the locks: shows what Redis can do at the moment. It has clients
 * of its own, so the locks gain nothing from what it learns of the topology.
 */
final class Control implements AutoCloseable {

    private static final String SCRIPT = "redis.call('SET', KEYS[1], '', 'PX', 1000) return redis.call('DEL', KEYS[1])";

    private final List<AbstractRedisClient> clients = new ArrayList<>();
    private final List<RedisClusterAsyncCommands<String, String>> connections = new ArrayList<>();

    /** Connects to each independent server, and through each Sentinel, because one of them may be stale. */
    Control(Topology topology, List<RedisURI> uris, ClientResources resources) {
        switch (topology) {
            case SINGLE, REDLOCK -> uris.forEach(uri -> connect(RedisClient.create(resources, uri)));
            case SENTINEL -> uris.get(0).getSentinels().forEach(sentinel -> connect(RedisClient.create(resources,
                    RedisURI.builder().withSentinel(sentinel).withSentinelMasterId(uris.get(0).getSentinelMasterId())
                            .build())));
            case CLUSTER -> connect(RedisClusterClient.create(resources, uris));
        }
    }

    private void connect(RedisClient client) {
        clients.add(client);
        connections.add(client.connect().async());
    }

    private void connect(RedisClusterClient client) {
        clients.add(client);
        client.setOptions(ClusterClientOptions.builder().topologyRefreshOptions(
                ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh(Duration.ofSeconds(3)).build()).build());
        connections.add(client.connect().async());
    }

    /** Completes when a script has written this key on a majority of the connections, and fails if it cannot. */
    Mono<Void> script(String key) {
        return Flux.fromIterable(connections)
                .flatMapDelayError(redis -> Mono.fromCompletionStage(
                        redis.<Long>eval(SCRIPT, ScriptOutputType.INTEGER, key)), connections.size(), 1)
                .elementAt(connections.size() / 2).then();
    }

    /** Completes when all servers have answered. */
    Mono<Void> answer() {
        return Flux.fromIterable(connections).flatMap(redis -> Mono.fromCompletionStage(redis.dbsize())).then();
    }

    @Override
    public void close() {
        clients.forEach(AbstractRedisClient::shutdown);
    }
}
