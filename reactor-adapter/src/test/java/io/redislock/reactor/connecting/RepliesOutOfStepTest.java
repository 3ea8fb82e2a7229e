package io.redislock.reactor.connecting;

import static io.redislock.reactor.support.Deployment.assertLockWorks;
import static io.redislock.reactor.support.Deployment.assertStillHeld;
import static io.redislock.reactor.support.LocksFixture.PATIENT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisURI;
import io.lettuce.core.TimeoutOptions;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.push.PushListener;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.internal.HostAndPort;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.DnsResolvers;
import io.lettuce.core.resource.MappingSocketAddressResolver;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.net.SocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

/** A connection has too many replies or too few, so that each later command reads the reply to another. */
class RepliesOutOfStepTest {

    private static final String BUSY = "busy";
    private static final String FREE = "free";
    /** In the slot of the busy key. The reply to its GET is where the connection gets out of step. */
    private static final String TRIGGER = "{busy}:trigger";
    private static final String NIL = "$-1";
    /** A push message is no reply. */
    private static final String NO_REPLY = ">1\r\n$4\r\nnone";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private RedisServer server;
    private FaultProxy proxy;
    private ReactiveRedisLocks locks;

    @Test
    @Tag("slow")
    @Tag("versions")
    void busyKeyIsNotAcquiredOnOneServer() {
        connectToOneServer();

        assertBusyKeyIsNotAcquired();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void busyKeyIsNotAcquiredWithRedlock() {
        startProxiedServer();
        EmbeddedRedis second = deployment.closeAfterTest(EmbeddedRedis.start());
        EmbeddedRedis third = deployment.closeAfterTest(EmbeddedRedis.start());
        deployment.adminConnection(second).set(BUSY, "another");
        locks = deployment.locks(ReactiveRedisLocks.builder(Stream.of(proxy.uri(), second.uri(), third.uri())
                .map(uri -> deployment.closeAfterTest(RedisClient.create(uri))).toList()));

        assertBusyKeyIsNotAcquired();
    }

    @Test
    @Tag("slow")
    void busyKeyIsNotAcquiredWithSentinel() {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        server = redis.primary();
        proxy = redis.primary().proxy();
        locks = deployment.locks(RedisURI.create(deployment.closeAfterTest(Sentinels.watch(redis)).uri()));

        assertBusyKeyIsNotAcquired();
    }

    @Test
    @Tag("slow")
    void busyKeyIsNotAcquiredOnACluster() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(3, 0));
        server = cluster.masterOf(BUSY);
        proxy = deployment.closeAfterTest(FaultProxy.to(server));
        ClientResources resources = deployment.resources(ClientResources.builder().socketAddressResolver(
                MappingSocketAddressResolver.create(DnsResolvers.UNRESOLVED, node -> node.getPort() == server.port()
                        ? HostAndPort.of(proxy.host(), proxy.port()) : node)));
        locks = deployment.locks(ReactiveRedisLocks.builder(
                deployment.closeAfterTest(RedisClusterClient.create(resources, cluster.uris().get(0)))));

        assertBusyKeyIsNotAcquired();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void missingReplyFailsOneCallAndLeavesNoKey() {
        connectToOneServer();
        usePlainCommands();
        answerTriggerWith(NO_REPLY);
        CompletableFuture<?> query = locks.query(TRIGGER).toFuture();

        assertOutcomeUnknown(locks.acquire(FREE));

        assertThat(query).succeedsWithin(Await.PATIENCE);
        Await.until("the key is released", () -> deployment.adminConnection(server).exists(FREE) == 0);
        assertLockWorks(locks, FREE);
    }

    @ParameterizedTest
    @Tag("slow")
    @Tag("versions")
    @ValueSource(strings = {NIL, "+OK", ":-5"})
    void scriptWithAnImpossibleReplyLeavesTheLockHeld(String surplus) {
        connectToOneServer();
        RedisLock held = locks.acquireOrFail(FREE, PATIENT.fenced()).block(Await.PATIENCE);
        addSurplusReply(surplus);

        assertOutcomeUnknown(held.extend(PATIENT.expiry()));

        assertStillHeld(held);
        assertThat(held.release().block(Await.PATIENCE)).isTrue();
        assertThat(locks.query(FREE).blockOptional(Await.PATIENCE)).isEmpty();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void commandsBehindTheFirstWrongReplyAreSentAgain() {
        connectToOneServer();
        List<String> keys = IntStream.range(0, 8).mapToObj(index -> "key:" + index).toList();
        keys.forEach(key -> deployment.adminConnection(server).set(key, "owner of " + key));
        addSurplusReply(":1");
        proxy.blackhole(true);
        CompletableFuture<String> first = locks.query(FREE).toFuture();
        List<CompletableFuture<String>> behind = keys.stream().map(key -> locks.query(key).toFuture()).toList();

        proxy.blackhole(false);

        assertOutcomeUnknown(Mono.fromFuture(first));
        assertThat(behind.stream().map(CompletableFuture::join))
                .containsExactlyElementsOf(keys.stream().map(key -> "owner of " + key).toList());
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void serverThatAlwaysAnswersWronglyCostsOneConnectionPerCallAndOneWarning() {
        connectToOneServer();
        proxy.answerWith(command -> command.equals("GET " + TRIGGER) ? ":1" : null);
        long connections = proxy.accepted();

        try (LoggedLines log = new LoggedLines()) {
            for (int call = 0; call < 3; call++) {
                assertOutcomeUnknown(locks.query(TRIGGER));
                assertLockWorks(locks, FREE);
            }

            assertThat(log.with("Replacing the connection")).singleElement().asString().contains("WARN", "GET");
        }
        assertThat(proxy.accepted()).isEqualTo(connections + 3);
    }

    /** A slow machine can only lengthen the pause. */
    @Test
    @Tag("slow")
    void repeatedReplacementWaitsBeforeItConnects() {
        connectToOneServer();
        proxy.answerWith(command -> command.equals("GET " + TRIGGER) ? ":1" : null);
        assertOutcomeUnknown(locks.query(TRIGGER));
        assertLockWorks(locks, FREE);
        long startNanos = System.nanoTime();

        assertOutcomeUnknown(locks.query(TRIGGER));
        assertLockWorks(locks, FREE);

        assertThat(Duration.ofNanos(System.nanoTime() - startNanos)).isGreaterThanOrEqualTo(Duration.ofMillis(250));
    }

    /** Lettuce then fails the oldest command without consuming its reply, as it does when memory runs out. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void errorWhileReadingCannotShiftTheNextReply() {
        startProxiedServer();
        RedisClient client = deployment.closeAfterTest(RedisClient.create(proxy.uri()));
        client.addListener(new RedisConnectionStateListener() {
            @Override
            public void onRedisConnected(RedisChannelHandler<?, ?> connection, SocketAddress address) {
                ((StatefulRedisConnection<?, ?>) connection).addListener((PushListener) push -> {
                    throw new NoClassDefFoundError("in a listener");
                });
            }
        });
        locks = deployment.locks(ReactiveRedisLocks.builder(client));
        LocksFixture.settle(locks, FREE);
        deployment.adminConnection(server).set(BUSY, "another");
        answerTriggerWith(NO_REPLY + "\r\n" + NIL);

        assertOutcomeUnknown(locks.query(TRIGGER));

        assertThat(locks.query(BUSY).block(Await.PATIENCE)).isEqualTo("another");
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void repliesAfterTheClientsOwnTimeoutAreNotOutOfStep() {
        startProxiedServer();
        RedisClient client = deployment.closeAfterTest(RedisClient.create(proxy.uri()));
        TimeoutOptions oneSecond = TimeoutOptions.enabled(Duration.ofSeconds(1));
        client.setOptions(ClientOptions.builder().timeoutOptions(oneSecond).build());
        locks = deployment.locks(ReactiveRedisLocks.builder(client));
        usePlainCommands();
        proxy.delayReplies(Await.PATIENCE); // also those of any further connection, which could replace this one

        try (LoggedLines log = new LoggedLines()) {
            assertOutcomeUnknown(locks.acquire(FREE));
            proxy.reset();

            Deployment.awaitLock(locks, FREE);
            assertThat(log.with("Replacing the connection")).isEmpty();
        }
    }

    private void assertBusyKeyIsNotAcquired() {
        deployment.adminConnection(server).set(BUSY, "another");
        usePlainCommands();
        addSurplusReply(NIL + "\r\n" + NIL); // for SET and PTTL. To SET, nil means that the key was free.

        assertThat(locks.acquire(BUSY, PATIENT.noWait()).onErrorComplete(LockUnavailableException.class)
                .blockOptional(Await.PATIENCE)).isEmpty();

        assertThat(locks.acquire(BUSY, PATIENT.noWait()).blockOptional(Await.PATIENCE)).isEmpty();
        assertThat(locks.query(BUSY).block(Await.PATIENCE)).isEqualTo("another");
        Await.until("tracking is on again", () -> locks.notifications().equals("client tracking"));
    }

    private void startProxiedServer() {
        server = deployment.closeAfterTest(EmbeddedRedis.start());
        proxy = deployment.closeAfterTest(FaultProxy.to(server));
    }

    private void connectToOneServer() {
        startProxiedServer();
        locks = deployment.locks(RedisURI.create(proxy.uri()));
        LocksFixture.settle(locks, FREE);
    }

    /** A connection acquires with the script until that has worked once. */
    private void usePlainCommands() {
        AtomicBoolean plain = new AtomicBoolean();
        proxy.answerWith(command -> {
            plain.compareAndSet(false, command.startsWith("PTTL"));
            return null;
        });
        Await.until("SET and PTTL are sent", () -> {
            assertLockWorks(locks, TRIGGER);
            return plain.get();
        });
    }

    private void addSurplusReply(String reply) {
        AtomicBoolean answered = answerTriggerWith(NIL + "\r\n" + reply);
        assertThat(locks.query(TRIGGER).blockOptional(Await.PATIENCE)).isEmpty();
        Await.until("the proxy has the query", answered::get); // a Redlock waits only for a majority
    }

    private AtomicBoolean answerTriggerWith(String replies) {
        AtomicBoolean answered = new AtomicBoolean();
        proxy.answerWith(command -> command.equals("GET " + TRIGGER) && !answered.getAndSet(true) ? replies : null);
        return answered;
    }

    private static void assertOutcomeUnknown(Mono<?> call) {
        assertThatThrownBy(() -> call.block(Await.PATIENCE)).isInstanceOfSatisfying(LockUnavailableException.class,
                unavailable -> assertThat(unavailable.outcomeUnknown()).isTrue());
    }
}
