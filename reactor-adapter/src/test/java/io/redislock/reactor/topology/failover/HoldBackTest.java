package io.redislock.reactor.topology.failover;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisURI;
import io.lettuce.core.protocol.CommandType;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockScript;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/** Acquisitions wait after a failover or a restart, and after nothing else. */
class HoldBackTest {

    private static final Duration HOLD_BACK = Duration.ofMillis(1250);
    private static final Retry RETRY = Retry.fixedDelay(1000, Duration.ofMillis(20));
    private static final String KEY = "key";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    /** It stands for the server after a restart, and must outlive the locks. */
    private final EmbeddedRedis restarted = server();

    /** Lettuce resends the acquisition by itself, and no attempt to connect fails. */
    @Test
    void restartThatOnlyAMissingScriptRevealsDelaysAnAcquisitionInFlight() {
        FaultProxy proxy = proxy();
        ReactiveRedisLocks locks = warm(proxy.uri());
        proxy.leadTo(restarted);
        proxy.cutOnNextReply(1);

        long before = System.nanoTime();
        assertHeldBack(before, grantTime(locks.acquireOrFail(KEY)));
    }

    @Test
    @Tag("slow")
    void serverThatWasLoadingDelaysEveryKindOfAcquisition() {
        FaultProxy proxy = proxy();
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(proxy.uri()));
        LockOptions options = LocksFixture.PATIENT;
        proxy.blackhole(true);
        List<CompletableFuture<Long>> grants = Stream.of(locks.acquireOrFail("plain"),
                locks.acquireOrFail("fenced", options.fenced()), locks.acquireOrFail("read", options.readLock()))
                .map(HoldBackTest::grantTime).toList();

        proxy.leadTo(restarted);
        // A probe follows the rejection of the commands that were sent again, so none of those is still under way.
        AtomicInteger rejectedProbes = new AtomicInteger();
        proxy.answerWithError("LOADING Redis is loading the dataset in memory", false, command ->
                command.matches("(?is)(set|eval).*")
                        || (command.matches("(?is)del.*") && rejectedProbes.incrementAndGet() > 0));
        proxy.cut();
        proxy.blackhole(false);
        Await.until("the locks find it loading", () -> rejectedProbes.get() > 0);

        long before = System.nanoTime();
        proxy.reset();

        grants.forEach(grant -> assertHeldBack(before, grant));
    }

    @Test
    @Tag("slow")
    void restartDelaysAProcessThatHasNeverAcquiredALock() {
        EmbeddedRedis server = server();
        RedisLock held = warm(server.uri()).acquireOrFail(KEY).block(Await.PATIENCE);
        ReactiveRedisLocks other = deployment.locks(RedisURI.create(server.uri()));

        server.kill();
        awaitFailedConnect(other);
        long before = System.nanoTime();
        server.restart();

        assertHeldBack(before, grantTime(other.acquireOrFail(KEY).retryWhen(RETRY)));
        assertThat(held.lost().block(Await.PATIENCE)).isNotNull();
    }

    @Test
    @Tag("slow")
    void takeThatLettuceSendsAtItsReconnectIsDelayedButSucceeds() {
        FaultProxy proxy = proxy();
        ReactiveRedisLocks locks = warm(proxy.uri());
        deployment.adminConnection(restarted).scriptLoad(LockScript.TAKE.source());
        proxy.blackhole(true);
        CompletableFuture<Long> taken = locks.take(KEY, "ours", Duration.ofMinutes(1)).filter(Boolean::booleanValue)
                .single().map(done -> System.nanoTime()).toFuture();
        proxy.refuse(true);
        proxy.cut();
        awaitFailedConnect(locks);

        long before = System.nanoTime();
        proxy.leadTo(restarted);
        proxy.blackhole(false);
        proxy.refuse(false);

        assertHeldBack(before, taken);
    }

    @Test
    @Tag("slow")
    void delayFailsNoCallWhoseTimeoutIsShorter() {
        FaultProxy proxy = proxy();
        ReactiveRedisLocks locks = warm(proxy.uri());
        LockOptions hurried = LocksFixture.PATIENT.commandTimeout(Duration.ofSeconds(1));
        proxy.leadTo(restarted);
        reconnect(proxy, locks);

        List<CompletableFuture<Boolean>> calls =
                Stream.generate(() -> locks.withLock(KEY, hurried, lock -> Mono.just(true)).toFuture())
                        .limit(3).toList();

        calls.forEach(call -> assertThat(call).succeedsWithin(Await.PATIENCE));
    }

    @Test
    @Tag("slow")
    void renewalsAndReleasesOvertakeADelayedAcquisition() {
        FaultProxy proxy = proxy();
        ReactiveRedisLocks locks = warm(proxy.uri());
        deployment.adminConnection(restarted).set("survivor", "ours");
        proxy.leadTo(restarted);
        reconnect(proxy, locks);
        CompletableFuture<Long> delayed = grantTime(locks.acquireOrFail(KEY));

        Mono<Boolean> overtaking = locks.extend("survivor", "ours", Duration.ofMinutes(1))
                .then(locks.release("survivor", "ours")).map(released -> released && !delayed.isDone());

        assertThat(overtaking.block(Await.PATIENCE)).isTrue();
        assertThat(delayed).succeedsWithin(Await.PATIENCE);
    }

    @Test
    @Tag("slow")
    void closingDuringTheDelayLeavesNoKey() {
        FaultProxy proxy = proxy();
        ReactiveRedisLocks locks = warm(proxy.uri());
        proxy.leadTo(restarted);
        proxy.cutOnNextReply(1);
        CompletableFuture<RedisLock> delayed = locks.acquireOrFail(KEY).toFuture();
        Await.until("it has run", () -> deployment.adminConnection(restarted).exists(KEY) == 1);

        locks.close().block(Await.PATIENCE);

        assertThat(delayed).isDone();
        assertThat(deployment.adminConnection(restarted).exists(KEY)).isZero();
    }

    @Test
    @Tag("slow")
    void sentinelsReplaceADeadPrimary() {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        Sentinels sentinels = deployment.closeAfterTest(Sentinels.watch(redis));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(sentinels.uri()));
        RedisNode old = redis.primary();
        RedisNode replica = redis.nodes().get(1);

        sentinels.alert();
        old.kill();

        CompletableFuture<Long> grant = grantTime(locks.acquireOrFail(KEY).retryWhen(RETRY));
        assertHeldBack(lastMomentAsReplica(replica::acceptsWrites), grant);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("slow")
    void clusterPromotesAReplica(boolean killed) {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start());
        ReactiveRedisLocks locks = deployment.locks(cluster);
        Deployment.assertLockWorks(locks, KEY);
        EmbeddedRedis old = cluster.masterOf(KEY);
        EmbeddedRedis replica = cluster.replicaOf(old);

        long before = System.nanoTime();
        if (killed) {
            old.kill();
            deployment.runCommand(replica, CommandType.CLUSTER, "FAILOVER TAKEOVER");
        } else {
            cluster.failover(old);
            before = System.nanoTime(); // only a redirect tells the locks
        }

        assertHeldBack(before, grantTime(locks.acquireOrFail(KEY).retryWhen(RETRY)));
    }

    @Test
    void droppedConnectionDelaysNothing() {
        FaultProxy proxy = proxy();
        ReactiveRedisLocks locks = warm(proxy.uri());

        assertPromptAfter(locks, () -> reconnect(proxy, locks));
    }

    @Test
    @Tag("slow")
    void deadConnectionDelaysNothing() {
        FaultProxy proxy = proxy();
        ReactiveRedisLocks locks = warm(proxy.uri());

        assertPromptAfter(locks, () -> {
            proxy.silence();
            locks.query(KEY).block(Await.PATIENCE);
        });
    }

    @Test
    @Tag("slow")
    void slotThatMovesToANewShardDelaysNothing() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(3, 0));
        ReactiveRedisLocks locks = deployment.locks(cluster);
        List<EmbeddedRedis> shards = List.of(cluster.addMaster(), cluster.addMaster(), cluster.addMaster());
        AtomicInteger next = new AtomicInteger();

        assertPromptAfter(locks, () -> cluster.moveSlot(KEY, shards.get(next.getAndIncrement())));
    }

    /** A hold-back would follow the event every time, whereas a busy machine rarely delays a call that long. */
    private static void assertPromptAfter(ReactiveRedisLocks locks, Runnable event) {
        assertThat(Stream.generate(() -> {
            event.run();
            long before = System.nanoTime();
            Deployment.assertLockWorks(locks, KEY);
            return Duration.ofNanos(System.nanoTime() - before);
        }).limit(3).anyMatch(took -> took.compareTo(Duration.ofSeconds(1)) < 0)).as("a call was prompt").isTrue();
    }

    private static void assertHeldBack(long sinceNanos, CompletableFuture<Long> grant) {
        assertThat(grant).succeedsWithin(Await.PATIENCE);
        assertThat(Duration.ofNanos(grant.join() - sinceNanos)).isGreaterThanOrEqualTo(HOLD_BACK);
    }

    private static long lastMomentAsReplica(BooleanSupplier promoted) {
        long[] moment = {System.nanoTime()};
        Await.until("the replica is promoted", () -> {
            long now = System.nanoTime();
            boolean done = promoted.getAsBoolean();
            moment[0] = done ? moment[0] : now;
            return done;
        });
        return moment[0];
    }

    private static CompletableFuture<Long> grantTime(Mono<RedisLock> acquisition) {
        return acquisition.flatMap(lock -> lock.release().thenReturn(System.nanoTime())).toFuture();
    }

    private static void awaitFailedConnect(ReactiveRedisLocks locks) {
        Await.until("a connect has failed", () -> locks.acquire("probe", LocksFixture.IMPATIENT).thenReturn(false)
                .onErrorResume(failure -> Mono.just(failure.getMessage().contains("cannot be reached")))
                .block(Await.PATIENCE));
    }

    private static void reconnect(FaultProxy proxy, ReactiveRedisLocks locks) {
        proxy.cut();
        locks.query(KEY).block(Await.PATIENCE);
    }

    private EmbeddedRedis server() {
        return deployment.closeAfterTest(EmbeddedRedis.start());
    }

    private FaultProxy proxy() {
        return deployment.closeAfterTest(FaultProxy.to(server()));
    }

    /** Locks that have acquired a key, so that they use plain commands, and have no command in flight. */
    private ReactiveRedisLocks warm(String uri) {
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(uri));
        Deployment.assertLockWorks(locks, "first");
        Await.until("tracking is on", () -> locks.notifications().equals("client tracking"));
        locks.query("first").block(Await.PATIENCE);
        return locks;
    }
}
