package io.redislock.benchmarks.cron;

import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The Redis of one {@link CronComparison}.
 *
 * @param primaries the servers that take writes at present
 */
record CronServers(List<String> uris, Supplier<List<RedisServer>> primaries, Runnable stop) implements AutoCloseable {

    enum Topology { STANDALONE, SENTINEL, CLUSTER, REDLOCK }

    static CronServers start(Topology topology) {
        return switch (topology) {
            case STANDALONE -> independent(1);
            case REDLOCK -> independent(3);
            case CLUSTER -> {
                RedisCluster cluster = RedisCluster.start(3, 0);
                yield new CronServers(cluster.uris(), () -> List.copyOf(cluster.masters()), cluster::close);
            }
            case SENTINEL -> {
                ReplicatedRedis redis = ReplicatedRedis.start(1);
                Sentinels sentinels = Sentinels.watch(redis);
                yield new CronServers(List.of(sentinels.uri()), () -> List.of(redis.primary()), () -> {
                    sentinels.close();
                    redis.close();
                });
            }
        };
    }

    private static CronServers independent(int count) {
        List<RedisServer> servers = Stream.<RedisServer>generate(EmbeddedRedis::start).limit(count).toList();
        return new CronServers(servers.stream().map(RedisServer::uri).toList(), () -> servers,
                () -> servers.forEach(RedisServer::close));
    }

    @Override
    public void close() {
        stop.run();
    }
}
