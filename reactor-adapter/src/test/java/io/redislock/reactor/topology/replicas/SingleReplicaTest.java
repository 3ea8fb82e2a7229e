package io.redislock.reactor.topology.replicas;

import io.lettuce.core.KillArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.protocol.CommandType;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.MicrometerLockListener;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.ReplicatedRedis;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;

import static io.redislock.reactor.topology.replicas.Replicas.awaitFailure;
import static io.redislock.reactor.topology.replicas.Replicas.freshKey;
import static io.redislock.reactor.topology.replicas.Replicas.get;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** The usual shape of a managed service: a primary and one replica. */
class SingleReplicaTest {

    private static final LockOptions CONNECTED = LocksFixture.PATIENT.connectedReplicas();
    private static final Duration HOUR = Duration.ofHours(1);

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final ReplicatedRedis servers = deployment.closeAfterTest(ReplicatedRedis.start(1));
    private final RedisNode primary = servers.nodes().get(0);
    private final RedisNode replica = servers.nodes().get(1);
    private final SimpleMeterRegistry meters = new SimpleMeterRegistry();
    private final ReactiveRedisLocks locks = deployment.locks(
            ReactiveRedisLocks.builder(deployment.closeAfterTest(RedisClient.create()))
                    .uris(RedisURI.create(primary.uri()), RedisURI.create(replica.uri()))
                    .listener(new MicrometerLockListener(meters)));

    @Test
    @Tag("slow")
    @Tag("versions")
    void replicaCountsWhileItIsConnected() {
        RedisLock held = get(locks.acquireOrFail("held", CONNECTED));
        replica.pause();
        CompletableFuture<Boolean> extension = held.extend(HOUR).toFuture();
        assertReplicaIsAwaited();
        assertThat(extension).isNotDone();
        assertThat(unreplicated()).isZero();

        try (LoggedLines log = new LoggedLines()) {
            replica.kill();
            assertThat(get(extension)).isTrue();
            get(locks.acquireOrFail("new", CONNECTED));
            assertThat(log.with("No replica is connected")).hasSize(1);
        }
        assertThat(unreplicated()).isEqualTo(2);

        replica.restart();
        Await.until("it is back",
                () -> deployment.adminConnection(primary).info("replication")
                        .matches("(?s).*state=online,offset=[1-9].*"));
        replica.pause();
        assertReplicaIsAwaited();
        replica.kill();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void promotedReplicaKeepsTheLeasesAndGrantsNewOnes() {
        List<RedisLock> held = get(Flux.range(0, 20).flatMap(i -> locks.acquire("key" + i, CONNECTED)).collectList());

        primary.kill();
        replica.promote();

        Deployment.awaitLock(locks, "any");
        assertThat(held).hasSize(20).allSatisfy(Deployment::assertStillHeld);
        get(locks.acquireOrFail("new", CONNECTED));
        assertThat(unreplicated()).isEqualTo(21);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void failoverConfirmsOnlyWhatTheNewPrimaryHas() {
        RedisLock held = get(locks.acquireOrFail("held", CONNECTED));
        replica.cutOff();
        CompletableFuture<Boolean> extension = held.extend(HOUR).toFuture();
        CompletableFuture<RedisLock> missed = locks.acquireOrFail("missed", CONNECTED).toFuture();
        LocksFixture.settle(locks, "unused");
        assertReplicaIsAwaited();

        primary.kill();
        replica.promote();
        replica.reconnect();

        assertThatThrownBy(() -> get(missed)).isInstanceOf(LockUnavailableException.class)
                .hasMessageContaining("DELETED");
        assertThat(get(extension)).isTrue();
        assertThat(deployment.adminConnection(replica).pttl("held")).isGreaterThan(CONNECTED.expiry().toMillis());
    }

    @Test
    @Tag("slow")
    void killedConnectionsAndAPlannedFailoverFailNoCall() {
        Replicas.assertNoCallFails(locks,
                () -> deployment.adminConnection(primary).clientKill(KillArgs.Builder.typeNormal()));
        Replicas.assertNoCallFails(locks, servers::failover);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void deniedCommandFailsTheCallEvenWithoutAReplica() {
        replica.kill();
        for (String command : List.of("wait", "info")) {
            deployment.runCommand(primary, CommandType.ACL, "SETUSER default +@all -" + command);

            assertThatThrownBy(() -> get(locks.acquire(command, CONNECTED)))
                    .isInstanceOf(LockUnavailableException.class)
                    .hasMessageContainingAll("connectedReplicas()", "Grant +" + command);
            Await.until("the key is released", () -> deployment.adminConnection(primary).exists(command) == 0);
        }
        assertThat(unreplicated()).isZero();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void addressOfAReplicaDoesNotStopTheStart() {
        ReactiveRedisLocks early = deployment.locks(RedisURI.create(replica.uri()));

        replica.promote();

        Deployment.assertLockWorks(early, "key");
    }

    private void assertReplicaIsAwaited() {
        awaitFailure("only 0 of 1 replicas",
                () -> locks.acquire(freshKey(), CONNECTED.commandTimeout(Duration.ofMillis(300))));
    }

    private double unreplicated() {
        return meters.get("redislock.unreplicated").counter().count();
    }
}
