package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.cluster.models.partitions.Partitions;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode;
import io.lettuce.core.codec.StringCodec;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.HiddenField;
import io.redislock.reactor.internal.lettuce.connection.OwnConnection;
import io.redislock.reactor.internal.lettuce.connection.OwnConnections;
import io.redislock.reactor.internal.lettuce.connection.Primary;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** A connection to each master of a Cluster. */
public final class OwnClusterConnections extends OwnConnections {

    private static final Pattern HASH_TAG = Pattern.compile("[^{]*\\{[^}]+}");

    private final RedisClusterClient cluster;
    private final String keyPrefix;

    /** @param keyPrefix of keys that the library may write */
    public OwnClusterConnections(RedisClusterClient cluster, String keyPrefix) {
        super(cluster);
        if (keyPrefix.contains("{") && !HASH_TAG.matcher(keyPrefix).lookingAt()) {
            throw new IllegalArgumentException("keyPrefix must have no { on a Cluster unless it begins a hash tag: "
                    + WireText.shown(keyPrefix));
        }
        this.cluster = cluster;
        this.keyPrefix = keyPrefix;
    }

    @Override
    public Mono<Connections> connecting(Consumer<StatefulRedisConnection<String, String>> opened) {
        return Mono.fromCallable(() -> toMasters(opened)).flatMap(made -> made.connect().thenReturn(made));
    }

    private ClusterConnections toMasters(Consumer<StatefulRedisConnection<String, String>> opened) {
        Partitions nodes = cluster.getPartitions(); // blocks if the client has not asked for them before
        // A client of one server, because that of the Cluster hands out connections that follow its own routing.
        RedisClient client = RedisClient.create(cluster.getResources());
        client.setOptions(cluster.getOptions());
        return new ClusterConnections(slot -> {
            RedisClusterNode master = nodes.getPartitionBySlot(slot);
            return Redirection.address((master == null ? nodes.getPartition(0) : master).getUri());
        }, new Masters(client, opened), client.getOptions());
    }

    /** Has the credentials, which the URIs of the nodes lack. */
    private static RedisURI firstUriOf(RedisClusterClient cluster) {
        return (RedisURI) ((Iterable<?>) HiddenField.CLUSTER_URIS.of(cluster, "the credentials of the client"))
                .iterator().next();
    }

    private final class Masters implements ClusterConnections.Masters {

        private static final Duration REFRESH_PAUSE = Duration.ofSeconds(5);
        /** For each slot a number that leads there as a hash tag. */
        private static final int[] TAGS = tags();

        private final RedisClient client;
        private final Consumer<StatefulRedisConnection<String, String>> opened;
        private final AtomicBoolean refreshing = new AtomicBoolean();
        private final RedisURI settings = firstUriOf(cluster);

        Masters(RedisClient client, Consumer<StatefulRedisConnection<String, String>> opened) {
            this.client = client;
            this.opened = opened;
        }

        /** Also asks one of all the nodes, whichever it is: each knows where the slot is. */
        @Override
        public Mono<Primary> of(int slot, List<String> addresses) {
            return Mono.defer(() -> {
                refresh();
                Partitions nodes = cluster.getPartitions();
                RedisURI any = nodes.getPartition(ThreadLocalRandom.current().nextInt(nodes.size())).getUri();
                List<RedisURI> uris = Stream.concat(addresses.stream(), Stream.of(Redirection.address(any)))
                        .distinct()
                        .map(address -> Redirection.uri(address, settings))
                        .toList();
                return new OwnConnection(client, uris, unusedKey(slot)).primary();
            }).doOnNext(primary -> opened.accept(primary.connection()));
        }

        @Override
        public Mono<StatefulRedisConnection<String, String>> at(String address) {
            return closed(StatefulRedisConnection::closeAsync, null, () -> Mono.fromCompletionStage(
                            () -> client.connectAsync(StringCodec.UTF8, Redirection.uri(address, settings)))
                    .subscribeOn(Schedulers.boundedElastic())) // resolving a name may block
                    .doOnNext(opened);
        }

        /** For the next time: nodes are replaced. Not often, because Lettuce warns of each that is away. */
        private void refresh() {
            if (refreshing.compareAndSet(false, true)) {
                cluster.refreshPartitionsAsync().whenComplete((done, failure) -> Schedulers.parallel()
                        .schedule(() -> refreshing.set(false), REFRESH_PAUSE.toMillis(), TimeUnit.MILLISECONDS));
            }
        }

        private static int[] tags() {
            int[] tags = new int[SlotHash.SLOT_COUNT];
            for (int tag = 1, found = 0; found < tags.length; tag++) {
                int slot = SlotHash.getSlot(String.valueOf(tag));
                if (tags[slot] == 0) {
                    tags[slot] = tag;
                    found++;
                }
            }
            return tags;
        }

        /** In another slot when the prefix has a hash tag: then all keys are in that one. */
        @Override
        public String unusedKey(int slot) {
            return keyPrefix + OwnConnection.UNUSED_KEY + "{" + TAGS[slot] + "}";
        }

        @Override
        public Mono<Void> close() {
            return Mono.fromFuture(client::shutdownAsync);
        }
    }
}
