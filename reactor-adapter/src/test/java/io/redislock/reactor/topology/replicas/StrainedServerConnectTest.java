package io.redislock.reactor.topology.replicas;

import static io.redislock.reactor.topology.replicas.Replicas.ONE_REPLICA;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.protocol.CommandType;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.RedisProxy;
import io.redislock.testsupport.ReplicatedRedis;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/** The connection for WAIT, on a server that queues or refuses new connections. */
class StrainedServerConnectTest {

    private static final int INSTANCES = 30;

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final RedisNode primary = deployment.closeAfterTest(ReplicatedRedis.start(1)).primary();

    @Test
    @Tag("thorough")
    void fleetReconnectsThroughAProxyThatLimitsNewConnections() {
        assumeTrue(RedisProxy.isExpected("haproxy"), "haproxy is not installed");
        RedisProxy limiter = deployment.closeAfterTest(RedisProxy.haproxy(List.of(primary), 10));
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(primary));
        RedisClient client = deployment.closeAfterTest(RedisClient.create());
        List<ReactiveRedisLocks> fleet = Stream.generate(() -> deployment.locks(ReactiveRedisLocks.builder(client)
                .uris(RedisURI.create(proxy.uri())).closeTimeout(Duration.ZERO))).limit(INSTANCES).toList();
        assertThat(countWorking(fleet)).isEqualTo(INSTANCES);
        long before = proxy.accepted();

        proxy.leadTo(proxy.host(), limiter.port());
        proxy.cut();

        assertThat(countWorking(fleet)).isEqualTo(INSTANCES);
        assertThat(proxy.accepted() - before).as("attempts").isLessThan(30 * INSTANCES);
    }

    @Test
    void refusedConnectionNamesItsCause() {
        deployment.runCommand(primary, CommandType.ACL, "SETUSER locks on >secret ~* &* +@all");
        ReactiveRedisLocks locks = deployment.locks(Deployment.uriForUser("locks", primary.uri()));
        deployment.runCommand(primary, CommandType.ACL, "SETUSER locks resetpass >rotated");

        Replicas.awaitFailure("WRONGPASS",
                () -> locks.acquire(Replicas.freshKey(), ONE_REPLICA.commandTimeout(Duration.ofMillis(300))));
    }

    private static long countWorking(List<ReactiveRedisLocks> fleet) {
        LockOptions options = LockOptions.defaults().replicas(1);
        return Flux.fromIterable(fleet)
                .flatMap(locks -> locks.withLock(Replicas.freshKey(), options, Mono::just)
                        .retryWhen(Retry.fixedDelay(Long.MAX_VALUE, Duration.ofMillis(200))))
                .take(Duration.ofSeconds(90)).count().block();
    }
}
