package io.redislock.spring.boot.internal.connection;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.StaticCredentialsProvider;
import io.lettuce.core.cluster.RedisClusterClient;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** The Redis at {@code redislock.connection.url}, with a client that exists only while the locks are started. */
public final class UrlSource implements RedisSource {

    private final boolean cluster;
    private final List<RedisURI> seeds;
    @GuardedBy("this")
    private @Nullable AbstractRedisClient client;

    public UrlSource(ConnectionProperties properties) {
        properties.requireKnownNames();
        this.cluster = properties.cluster();
        this.seeds = RedisUrlParser.parse(properties.readResolved("url").strip(),
                properties.readResolved("username").strip(), properties.readResolved("password"), cluster);
        String sentinelPassword = properties.readResolved("sentinel-password");
        if (!sentinelPassword.isEmpty()) {
            StaticCredentialsProvider login = new StaticCredentialsProvider(null, sentinelPassword.toCharArray());
            seeds.get(0).getSentinels().forEach(sentinel -> sentinel.setCredentialsProvider(login));
        }
    }

    @Override
    public synchronized AbstractRedisClient start() {
        if (client == null) {
            client = cluster ? RedisClusterClient.create(seeds) : RedisClient.create(seeds.get(0));
        }
        return client;
    }

    @Override
    public synchronized CompletableFuture<Void> stop() {
        AbstractRedisClient last = client;
        client = null;
        return last == null ? CompletableFuture.completedFuture(null) : last.shutdownAsync();
    }

    @Override
    public synchronized @Nullable AbstractRedisClient currentClient() {
        return client;
    }

    @Override
    public List<RedisURI> uris() {
        return List.of();
    }

    /** Spring's connection factories have this phase too, so the order of a shutdown is the same with either source. */
    @Override
    public int phase() {
        return 0;
    }

    @Override
    public String describe() {
        List<RedisURI> sentinels = seeds.get(0).getSentinels();
        return sentinels.isEmpty() ? addressesOf(seeds) + (cluster ? " (Cluster)" : "")
                : "the master that the Sentinels at " + addressesOf(sentinels) + " know";
    }

    private static String addressesOf(List<RedisURI> servers) {
        return servers.stream().map(uri -> uri.getHost() + ":" + uri.getPort()).collect(Collectors.joining(", "));
    }

    @Override
    public String settings() {
        return "redislock.connection" + (seeds.get(0).getSentinels().isEmpty() ? ""
                : " (password is for the primary, and sentinel-password for the Sentinels)");
    }
}
