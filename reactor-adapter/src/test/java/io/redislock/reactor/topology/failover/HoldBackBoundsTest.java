package io.redislock.reactor.topology.failover;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** A hold-back only delays a call, and only once. Every timeout here is shorter than the hold-back. */
@Tag("slow")
class HoldBackBoundsTest {

    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final LockOptions HURRIED = LockOptions.defaults().commandTimeout(SECOND);
    private static final String READ_ONLY = "READONLY You can't write against a read only replica.";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private FaultProxy proxy;
    private ReactiveRedisLocks locks;

    @Test
    void shardThatStaysAReplicaBehindAProxyFailsItsCallsAndDelaysNoOthers() {
        connect(server());
        proxy.answerWithError(READ_ONLY, false, command -> command.contains("demoted"));

        for (int call = 0; call < 3; call++) {
            assertThat(locks.acquireOrFail("demoted", HURRIED).toFuture()).failsWithin(Duration.ofSeconds(6))
                    .withThrowableOfType(ExecutionException.class).withCauseInstanceOf(LockUnavailableException.class);
        }

        Disposable rejected = locks.acquire("demoted", HURRIED).onErrorComplete().repeat().subscribe();
        deployment.closeAfterTest((AutoCloseable) rejected::dispose);
        List<Long> millis = Flux.range(0, 20).delayElements(Duration.ofMillis(100))
                .concatMap(call -> locks.withLock("healthy", lock -> Mono.just(call)).elapsed())
                .map(timed -> timed.getT1()).collectList().block(PATIENCE);
        assertThat(millis).filteredOn(took -> took > 700).hasSizeLessThan(2);
    }

    @Test
    void serverThatKeepsChangingFailsACallWithinItsOwnTimeouts() {
        connect(server());
        beginHoldBack();
        CompletableFuture<RedisLock> call = locks.acquireOrFail("key", HURRIED).toFuture();
        CompletableFuture<Boolean> take = locks.take("taken", "ours", PATIENCE).toFuture();

        long before = System.nanoTime();
        while (!(call.isDone() && take.isDone()) && System.nanoTime() - before < Duration.ofSeconds(8).toNanos()) {
            beginHoldBack();
        }

        assertThat(call).isDone();
        assertThat(take).isDone();
    }

    @Test
    void callThatWaitsForAReplicaKeepsItsTimeout() {
        connect(deployment.closeAfterTest(ReplicatedRedis.start(1)).primary());
        beginHoldBack();

        assertThat(locks.withLock("key", HURRIED.replicas(1), lock -> Mono.just(true)).block(PATIENCE)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"lock", "take", "read"})
    void burstIsNotTakenForAStall(String kind) {
        connect(server());
        beginHoldBack();

        Flux<Boolean> calls = Flux.range(0, 1000).flatMap(call -> switch (kind) {
            case "lock" -> locks.withLock("key" + call, HURRIED, lock -> Mono.just(true));
            case "take" -> locks.take("key" + call, "ours", PATIENCE);
            default -> locks.withLock("key", HURRIED.readLock().waitAtMost(Duration.ZERO), lock -> Mono.just(true));
        }, 1000);

        assertThat(calls.collectList().block(PATIENCE)).hasSize(1000).containsOnly(true);
    }

    @Test
    void cancelledTakeReportsNoOutage() {
        connect(server());
        beginHoldBack();

        locks.take("taken", "ours", PATIENCE).subscribe().dispose();
        locks.withLock("later", lock -> Mono.delay(SECOND)).block(PATIENCE);

        assertThat(locks.lastOutage().orElseThrow().cause()).doesNotContain("held back");
        assertThat(locks.query("taken").block(PATIENCE)).isNull();
    }

    @Test
    void leaseCountsFromTheEndOfTheDelay() {
        connect(server());
        beginHoldBack();

        assertThat(locks.withLock("key", HURRIED.noRenewal().expiry(Duration.ofSeconds(2)),
                lock -> Mono.delay(SECOND)).block(PATIENCE)).isZero();
    }

    @Test
    void waitersOfOneKeyKeepTheirWait() {
        connect(server());
        beginHoldBack();

        assertThat(Flux.range(0, 5).flatMap(call -> locks.withLock("key", HURRIED.waitAtMost(SECOND),
                lock -> Mono.delay(Duration.ofMillis(10)))).count().block(PATIENCE)).isEqualTo(5);
    }

    @Test
    void takeThatIsCancelledDuringTheDelayLeavesNoKey() {
        connect(server());
        beginHoldBack();

        locks.take("key", "ours", PATIENCE).subscribe().dispose();

        Deployment.assertLockWorks(locks, "later");
        Await.until("the key is free", () -> locks.query("key").blockOptional(PATIENCE).isEmpty());
    }

    @Test
    void takesWithOneValueOnRedlockFindEachOtherBusy() {
        List<FaultProxy> servers = Stream.generate(() -> deployment.closeAfterTest(FaultProxy.to(server()))).limit(3)
                .toList();
        connect(ReactiveRedisLocks.builder(servers.stream()
                .map(server -> deployment.closeAfterTest(RedisClient.create(server.uri()))).toList()));
        servers.stream().limit(2).forEach(server -> {
            server.refuse(true);
            server.cut();
        });
        awaitFailedConnect();
        servers.forEach(server -> server.refuse(false));
        awaitConnect();

        assertThat(Flux.range(0, 3).flatMap(call -> locks.take("key", "shared", PATIENCE)).collectList()
                .block(PATIENCE)).containsExactlyInAnyOrder(true, false, false);
    }

    /** The release shares a script call with the next waiter's attempt, and must not share its fate. */
    @Test
    void permitsPassFromHandToHandThroughADelay() {
        connect(server());
        CompletableFuture<Long> calls = Flux.range(0, 400).flatMap(call -> Mono.usingWhen(
                locks.acquireOrFail("key", LockOptions.defaults().permits(3).waitAtMost(PATIENCE)),
                lock -> Mono.delay(Duration.ofMillis(2)), RedisLock::release).doOnNext(done -> {
                    if (call == 100) {
                        proxy.refuse(true);
                        proxy.cutOnNextReply(1);
                        Mono.delay(Duration.ofMillis(300)).subscribe(over -> proxy.refuse(false));
                    }
                }), 20).count().toFuture();

        assertThat(calls).succeedsWithin(PATIENCE).isEqualTo(400L);
    }

    private EmbeddedRedis server() {
        return deployment.closeAfterTest(EmbeddedRedis.start());
    }

    private void connect(RedisServer server) {
        proxy = deployment.closeAfterTest(FaultProxy.to(server));
        connect(ReactiveRedisLocks.builder(deployment.closeAfterTest(RedisClient.create(proxy.uri()))));
    }

    private void connect(ReactiveRedisLocks.Builder builder) {
        locks = builder.defaults(HURRIED).connect().block(PATIENCE);
        deployment.closeAfterTest(() -> locks.close().block(PATIENCE));
        Deployment.assertLockWorks(locks, "first");
    }

    /** A server that has turned a connection away may have restarted. */
    private void beginHoldBack() {
        proxy.refuse(true);
        proxy.cut();
        awaitFailedConnect();
        proxy.refuse(false);
        awaitConnect();
    }

    private void awaitFailedConnect() {
        Await.until("a connect has failed", () -> locks.query("probe").thenReturn(false)
                .onErrorResume(failure -> Mono.just(failure.getMessage().contains("cannot be reached")))
                .block(PATIENCE));
    }

    private void awaitConnect() {
        Await.until("it is back", () -> locks.query("probe").thenReturn(true).onErrorReturn(false).block(PATIENCE));
    }
}
