package io.redislock.reactor.topology.failover;

import io.lettuce.core.RedisURI;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static io.redislock.reactor.support.Deployment.assertLockWorks;
import static io.redislock.reactor.support.Deployment.assertStillHeld;
import static io.redislock.reactor.support.Deployment.awaitLock;
import static io.redislock.reactor.support.Deployment.uriForUser;
import static org.assertj.core.api.Assertions.assertThat;

/** The source that answers first is wrong about the primary. */
class FindingThePrimaryTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @ParameterizedTest
    @ValueSource(strings = {"+@all", "+@all -sentinel|master"})
    @Tag("slow")
    @Tag("versions")
    void sentinelThatMissedTheFailoverIsSkipped(String permissions) {
        EmbeddedRedis old = deployment.closeAfterTest(EmbeddedRedis.start());
        EmbeddedRedis promoted = deployment.closeAfterTest(EmbeddedRedis.start());
        String user = "user default on nopass &* " + permissions;
        EmbeddedRedis informed = sentinel(promoted, 1, user);
        informed.kill();
        ReactiveRedisLocks locks = deployment.locks(uri(sentinel(old, 0, user), informed));
        RedisLock held = locks.acquire("held").block(Await.PATIENCE);
        deployment.adminConnection(promoted).set("held", deployment.adminConnection(old).get("held"));

        informed.restart();
        old.kill();

        awaitLock(locks, "key");
        assertStillHeld(held);
    }

    /** The Sentinel that is listed first answers last, because only its reply is awaited without a grace period. */
    @ParameterizedTest(name = "the stale Sentinel is listed first: {0}")
    @ValueSource(booleans = {true, false})
    void highestEpochWinsOverAnOldPrimaryThatStillAcceptsWrites(boolean staleIsListedFirst) {
        EmbeddedRedis old = deployment.closeAfterTest(EmbeddedRedis.start());
        EmbeddedRedis promoted = deployment.closeAfterTest(EmbeddedRedis.start());
        FaultProxy stale = deployment.closeAfterTest(FaultProxy.to(sentinel(old, 0, "sentinel")));
        FaultProxy informed = deployment.closeAfterTest(FaultProxy.to(sentinel(promoted, 1, "sentinel")));
        FaultProxy first = staleIsListedFirst ? stale : informed;
        FaultProxy second = staleIsListedFirst ? informed : stale;
        first.delayReplies(Duration.ofHours(1));
        CompletableFuture<Void> answeredInOrder = CompletableFuture.runAsync(() -> {
            Await.until("the query of the second Sentinel is over",
                    () -> second.accepted() > 0 && second.connections() == 0);
            first.reset();
        });

        ReactiveRedisLocks locks = deployment.locks(RedisURI.Builder.sentinel(first.host(), first.port(), "main")
                .withSentinel(second.host(), second.port()).build());
        locks.take("key", "ours", Duration.ofMinutes(1)).block(Await.PATIENCE);

        assertThat(deployment.adminConnection(promoted).get("key")).isEqualTo("ours");
        assertThat(deployment.adminConnection(old).get("key")).isNull();
        answeredInOrder.join();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void nearerReplicaIsNotTakenForThePrimaryWhenTheAclDeniesTheProbe() {
        String user = "user app on >secret ~app:* -@all +evalsha +eval +get +set +pttl +pexpire +del";
        EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start(user));
        EmbeddedRedis replica = deployment.closeAfterTest(
                EmbeddedRedis.start(user, "replicaof " + primary.host() + " " + primary.port()));
        FaultProxy distant = deployment.closeAfterTest(FaultProxy.to(primary));
        distant.delayReplies(Duration.ofMillis(50));

        assertLockWorks(deployment.locks(uriForUser("app", distant.uri()), uriForUser("app", replica.uri())),
                "app:key");
    }

    private EmbeddedRedis sentinel(EmbeddedRedis primary, int epoch, String config) {
        return deployment.closeAfterTest(EmbeddedRedis.start(config,
                "sentinel monitor main " + primary.host() + " " + primary.port() + " 2",
                "sentinel config-epoch main " + epoch));
    }

    private static RedisURI uri(EmbeddedRedis first, EmbeddedRedis second) {
        return RedisURI.Builder.sentinel(first.host(), first.port(), "main")
                .withSentinel(second.host(), second.port()).build();
    }
}
