package io.redislock.faults;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.cluster.api.StatefulRedisClusterConnection;
import io.lettuce.core.cluster.api.async.RedisClusterAsyncCommands;
import io.lettuce.core.resource.ClientResources;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;
import org.jspecify.annotations.Nullable;
import reactor.core.Exceptions;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Plain Lettuce, with the same network as the locks: shows what Redis can do at the moment. It has clients
 * of its own, so the locks gain nothing from what it learns of the topology. Where the locks wait for replicas, so
 * does the control: a missing replica excuses a lack of grants only for as long as it is really missing.
 */
final class PlainLettuceControl implements AutoCloseable {

    static final String REPLICA_MISSING = "a replica did not acknowledge";

    private static final int WAIT_MILLIS = 200;
    private static final String SCRIPT = "redis.call('SET', KEYS[1], '', 'PX', 1000) return redis.call('DEL', KEYS[1])";

    private final List<AbstractRedisClient> clients = new ArrayList<>();
    private final List<RedisClusterAsyncCommands<String, String>> connections = new ArrayList<>();
    private final int replicas;
    private @Nullable StatefulRedisClusterConnection<String, String> cluster;

    /** Connects to each independent server, and through each Sentinel, because one of them may be stale. */
    PlainLettuceControl(Topology topology, List<RedisURI> uris, ClientResources resources) {
        replicas = topology.options().replicas();
        switch (topology) {
            case SINGLE, REDLOCK -> uris.forEach(uri -> connect(RedisClient.create(resources, uri)));
            case SENTINEL, SENTINEL_REPLICAS -> uris.get(0).getSentinels().forEach(sentinel ->
                    connect(RedisClient.create(resources, RedisURI.builder().withSentinel(sentinel)
                            .withSentinelMasterId(uris.get(0).getSentinelMasterId()).build())));
            case CLUSTER, CLUSTER_REPLICAS -> connect(RedisClusterClient.create(resources, uris));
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
        cluster = client.connect();
        connections.add(cluster.async());
    }

    /** Completes when a script has written this key on a majority of the connections, and fails if it cannot. */
    Mono<Void> runWriteScript(String key) {
        return Flux.fromIterable(connections)
                .flatMapDelayError(redis -> replicas == 0 ? write(redis, key)
                        : masterOf(key, redis).flatMap(master -> writeAndWait(master, key)), connections.size(), 1)
                .onErrorMap(failures -> Exceptions.unwrapMultiple(failures).get(0))
                .elementAt(connections.size() / 2).then();
    }

    private static Mono<Long> write(RedisClusterAsyncCommands<String, String> redis, String key) {
        return outcomeOf(redis.<Long>eval(SCRIPT, ScriptOutputType.INTEGER, key));
    }

    private Mono<Long> writeAndWait(RedisClusterAsyncCommands<String, String> master, String key) {
        return write(master, key).then(outcomeOf(master.waitForReplication(replicas, WAIT_MILLIS)))
                .filter(acknowledged -> acknowledged >= replicas)
                .switchIfEmpty(Mono.error(() -> new IllegalStateException(REPLICA_MISSING)));
    }

    /** WAIT has no key, so a Cluster connection would send it to any node. */
    private Mono<RedisClusterAsyncCommands<String, String>> masterOf(String key,
            RedisClusterAsyncCommands<String, String> redis) {
        if (cluster == null) {
            return Mono.just(redis);
        }
        return Mono.defer(() -> outcomeOf(cluster.getConnectionAsync(
                        cluster.getPartitions().getMasterBySlot(SlotHash.getSlot(key)).getNodeId())))
                .map(StatefulRedisConnection::async);
    }

    /** Completes when all servers have answered. */
    Mono<Void> queryAllServers() {
        return Flux.fromIterable(connections)
                .flatMapDelayError(redis -> outcomeOf(redis.dbsize()), connections.size(), 1).then();
    }

    /** {@code Mono.fromCompletionStage} would log a failure after a cancel as dropped. */
    private static <T> Mono<T> outcomeOf(CompletionStage<T> command) {
        return Mono.create(sink -> {
            sink.onCancel(() -> command.toCompletableFuture().cancel(true));
            command.whenComplete((reply, failure) -> {
                if (failure == null) {
                    sink.success(reply);
                } else {
                    sink.error(failure);
                }
            });
        });
    }

    @Override
    public void close() {
        clients.forEach(AbstractRedisClient::shutdown);
    }
}
