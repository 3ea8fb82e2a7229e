package io.redislock.reactor.topology.failover;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

/** A replica with {@code replica-read-only no} accepts locks that no other server learns of. */
class WritableReplicaTest {

    private static final String[] CONFIG = {"replica-read-only no", "repl-diskless-sync-delay 0",
        "user locks on >secret ~* -@all +evalsha +eval +get +set +pttl +pexpire +del +client|tracking +ping"};

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start(CONFIG));
    private final EmbeddedRedis replica = deployment.closeAfterTest(EmbeddedRedis.start(CONFIG));
    private final FaultProxy first = deployment.closeAfterTest(FaultProxy.to(primary));
    private final FaultProxy second = deployment.closeAfterTest(FaultProxy.to(replica));

    @BeforeEach
    void replicate() {
        deployment.adminConnection(replica).replicaof(primary.host(), primary.port());
        Await.until("the replica is in sync",
                () -> deployment.adminConnection(replica).info("replication").contains("master_link_status:up"));
    }

    @ParameterizedTest
    @EnumSource
    void aNearerReplicaIsNotChosen(ProtocolVersion protocol) {
        first.delayReplies(Duration.ofMillis(50));

        assertLocksOn(primary, locks(protocol, first.uri(), second.uri()));
    }

    @Test
    void aServerWithoutHelloIsAskedForItsRole() {
        second.answerWithError("ERR unknown command", false, command -> command.startsWith("HELLO"));
        first.refuse(true);

        assertThatThrownBy(() -> deployment.locks(RedisURI.create(first.uri()), RedisURI.create(second.uri())))
                .hasMessageContaining(second.port() + " is a replica");
    }

    @ParameterizedTest
    @EnumSource
    @Tag("slow")
    void aReconnectSendsNothingToAnAddressThatHasBecomeAReplica(ProtocolVersion protocol) {
        second.refuse(true);
        ReactiveRedisLocks locks = locks(protocol, first.uri(), second.uri());
        first.silence();
        first.leadTo(replica);
        second.leadTo(primary);
        second.reset();
        CompletableFuture<RedisLock> inFlight = locks.acquireOrFail("key").toFuture();

        first.cut();

        assertThat(inFlight).succeedsWithin(Await.PATIENCE);
        assertThat(deployment.adminConnection(primary).exists("key")).isOne();
    }

    @ParameterizedTest
    @EnumSource
    @Tag("slow")
    void locksStartWhileSentinelNamesAReplicaButWaitForItsPromotion(ProtocolVersion protocol) {
        EmbeddedRedis sentinel = deployment.closeAfterTest(
                EmbeddedRedis.start("sentinel monitor main " + replica.host() + " " + replica.port() + " 2"));
        ReactiveRedisLocks locks =
                locks(protocol, "redis-sentinel://" + sentinel.host() + ":" + sentinel.port() + "#main");

        Await.until("a call says why it fails", () -> catchThrowableOfType(LockUnavailableException.class,
                () -> locks.acquire("early", LocksFixture.IMPATIENT).block(Await.PATIENCE))
                .getMessage().contains("is a replica"));

        deployment.adminConnection(replica).replicaofNoOne();
        Deployment.awaitLock(locks, "key");
    }

    @ParameterizedTest(name = "after a reconnect: {0}")
    @ValueSource(booleans = {false, true})
    void aSingleAddressWorksWithAWarning(boolean later) {
        LoggedLines log = deployment.closeAfterTest(new LoggedLines());
        ReactiveRedisLocks locks = locks(ProtocolVersion.RESP3, later ? first.uri() : second.uri());

        first.leadTo(replica);
        first.cut();

        assertLocksOn(replica, locks);
        Await.until("it is logged", () -> log.with("replica-read-only").size() == 1);
    }

    private ReactiveRedisLocks locks(ProtocolVersion protocol, String... uris) {
        RedisClient client = deployment.closeAfterTest(RedisClient.create());
        client.setOptions(ClientOptions.builder().protocolVersion(protocol).build());
        return deployment.locks(ReactiveRedisLocks.builder(client)
                .uris(Stream.of(uris).map(uri -> Deployment.uriForUser("locks", uri)).toArray(RedisURI[]::new)));
    }

    private void assertLocksOn(EmbeddedRedis server, ReactiveRedisLocks locks) {
        locks.acquireOrFail("key").block(Await.PATIENCE);
        assertThat(deployment.adminConnection(server).exists("key")).isOne();
    }
}
