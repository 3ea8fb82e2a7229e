package io.redislock.spring.boot.connection;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Contexts;
import java.util.List;
import java.util.stream.Stream;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

/** {@code redislock.replicas} is never ignored silently. */
@ExtendWith(OutputCaptureExtension.class)
class ReplicasCheckTest {

    private static final String WARNING = "redislock.replicas does not apply";

    private final ApplicationContextRunner runner =
            Contexts.on(RedisServer.shared()).withPropertyValues("redislock.replicas=1");
    private final ApplicationContextRunner connected =
            Contexts.on(RedisServer.shared()).withPropertyValues("redislock.connected-replicas=true");

    @Test
    void autoConfiguredLocksUseIt(CapturedOutput log) {
        runner.run(context -> assertThat(context.getBean(ReactiveRedisLocks.class).defaults().replicas()).isOne());

        assertThat(log).doesNotContain(WARNING);
    }

    @Test
    void connectedReplicasAreAnAlternative() {
        connected.run(context ->
                assertThat(context.getBean(ReactiveRedisLocks.class).defaults().isConnectedReplicas()).isTrue());
        connected.withPropertyValues("redislock.replicas=1").run(context -> assertThat(context).getFailure()
                .hasStackTraceContaining("cannot be combined with redislock.replicas"));
    }

    @Test
    void locksOfTheApplicationGetAWarning(CapturedOutput log) {
        try (RedisClient client = RedisClient.create(RedisServer.shared().uri())) {
            ReactiveRedisLocks own = ReactiveRedisLocks.create(client);
            runner.withBean(ReactiveRedisLocks.class, () -> own).run(context -> assertThat(context).hasNotFailed());
            own.close().block(Await.PATIENCE);
        }

        assertThat(log).containsOnlyOnce(WARNING);
    }

    @Test
    void redlockStopsTheStart() {
        List<RedisServer> servers = Stream.<RedisServer>generate(RedisServer::start).limit(3).toList();
        List<RedisClient> clients = servers.stream().map(server -> RedisClient.create(server.uri())).toList();
        try {
            ReactiveRedisLocks redlock = ReactiveRedisLocks.redlock(clients);
            runner.withBean(ReactiveRedisLocks.class, () -> redlock).run(context -> assertThat(context).getFailure()
                    .hasMessageContainingAll("redislock.replicas", "not available with Redlock"));
            connected.withBean(ReactiveRedisLocks.class, () -> redlock).run(context -> assertThat(context).getFailure()
                    .hasMessageContainingAll("redislock.connected-replicas", "not available with Redlock"));
            redlock.close().block(Await.PATIENCE);
        } finally {
            clients.forEach(RedisClient::shutdown);
            servers.forEach(RedisServer::close);
        }
    }
}
