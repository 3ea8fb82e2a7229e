package io.redislock.spring.boot.connection;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import reactor.core.publisher.Mono;

/** The configured node answers, but the address that it announces does not. */
@Tag("slow")
class UnreachableClusterTest {

    @ParameterizedTest
    @ValueSource(strings = {"spring.data.redis.cluster.nodes=127.0.0.1:%d",
        "redislock.connection.url=redis://127.0.0.1:%d redislock.connection.cluster=true"})
    void startupFailsOrConnectsLater(String properties) {
        try (RedisCluster cluster = RedisCluster.start(1, 0, "cluster-announce-ip 127.0.0.1");
                FaultProxy announced = FaultProxy.to(cluster.nodes().get(0));
                RedisClient admin = RedisClient.create(cluster.uris().get(0))) {
            EmbeddedRedis node = cluster.nodes().get(0);
            announced.refuse(true);
            admin.connect().sync().configSet("cluster-announce-port", String.valueOf(announced.port()));
            ApplicationContextRunner runner =
                    Contexts.runner().withPropertyValues(properties.formatted(node.port()).split(" "));

            runner.run(context -> assertThat(context).getFailure()
                    .hasMessageContainingAll("could not connect", "No primary", ":" + announced.port()));

            runner.withPropertyValues("redislock.fail-fast=false").run(context -> {
                Mono<Boolean> locked = context.getBean(ReactiveRedisLocks.class)
                        .withLock("key", lock -> Mono.just(true)).onErrorReturn(LockUnavailableException.class, false);
                announced.refuse(false);
                Await.until("a lock can be acquired", () -> locked.block(Await.PATIENCE));
            });
        }
    }
}
