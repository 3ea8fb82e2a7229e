package io.redislock.service;

import static java.util.stream.Collectors.joining;

import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.util.List;
import java.util.function.Consumer;

/** The kinds of Redis that the service runs on. */
enum Server {

    STANDALONE, NO_TRACKING, SENTINEL, CLUSTER;

    /** Starts the servers, hands them over to be closed, and returns their settings under spring.data.redis. */
    List<String> start(Consumer<AutoCloseable> opened) {
        return switch (this) {
            case STANDALONE -> single(opened);
            case NO_TRACKING -> single(opened, "user default on nopass ~* &* +@all -client|tracking");
            case SENTINEL -> {
                ReplicatedRedis redis = ReplicatedRedis.start(1);
                opened.accept(redis);
                Sentinels sentinels = Sentinels.watch(redis);
                opened.accept(sentinels);
                yield settingsOf(sentinels);
            }
            case CLUSTER -> {
                RedisCluster cluster = RedisCluster.start(3, 0);
                opened.accept(cluster);
                yield List.of("cluster.nodes: " + addresses(cluster.nodes()));
            }
        };
    }

    static List<String> settingsOf(Sentinels sentinels) {
        return List.of("sentinel.master: main", "sentinel.nodes: " + addresses(sentinels.servers()));
    }

    private static List<String> single(Consumer<AutoCloseable> opened, String... config) {
        EmbeddedRedis redis = EmbeddedRedis.start(config);
        opened.accept(redis);
        return List.of("url: " + redis.uri());
    }

    private static String addresses(List<EmbeddedRedis> servers) {
        return servers.stream().map(server -> server.host() + ":" + server.port()).collect(joining(","));
    }
}
