package io.redislock.reactor.threads;

import io.lettuce.core.api.sync.RedisCommands;
import io.netty.util.concurrent.EventExecutor;
import io.netty.util.internal.ThreadExecutorMap;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Schedulers;

import static org.assertj.core.api.Assertions.assertThat;

/** Callers' code keeps one of two event loops, and the other callers do not suffer. */
@Tag("slow")
class BlockedEventLoopTest {

    private static final String CULPRIT = "culprit";

    @RegisterExtension
    final Application application = new Application();

    @ParameterizedTest
    @EnumSource
    void workThatBlocksFailsNoOtherCallAndEndsNoOtherLease(Topology topology) {
        ReactiveRedisLocks locks = application.locks(application.builder(topology));
        Bystanders bystanders = new Bystanders(locks);

        blockInWork(locks);

        Bystanders.assertCallsAreServed(locks);
        bystanders.assertLeasesAreKept();
    }

    /** No call draws attention to the loop. */
    @Test
    void renewalsAloneLeaveABlockedLoop() {
        ReactiveRedisLocks locks = application.locks(application.builder(Topology.SINGLE));
        Bystanders bystanders = new Bystanders(locks);

        blockInWork(locks);

        bystanders.assertLeasesAreKept();
    }

    /** One after the other, so that every connection is hit, whichever loop it is on. */
    @ParameterizedTest
    @EnumSource
    void codeThatUsesNoLockMayBlockEitherLoopAndTheSharedSchedulers(Topology topology) {
        ReactiveRedisLocks locks = application.locks(application.builder(topology));
        application.gate().occupySharedSchedulers();
        assertThat(application.loops()).hasSizeGreaterThan(1);

        for (EventExecutor loop : application.loops()) {
            try (Gate gate = application.gate()) {
                loop.execute(gate::block);
                gate.awaitBlocked(1);

                Bystanders.assertCallsAreServed(locks);
            }
        }
    }

    @Test
    void warningNamesTheKeyAndTheBlockingCodeOnce() {
        ReactiveRedisLocks locks = application.locks(application.builder(Topology.SINGLE));
        try (LoggedLines log = new LoggedLines()) {
            // On a slow machine, a false alarm may have used up the loop's rate limit.
            Await.until("the key is logged", () -> {
                Gate gate = blockInWork(locks);
                Bystanders.assertCallsAreServed(locks);
                Gate.sleep(1_000); // time enough to repeat the warning
                gate.close();
                return !log.naming(CULPRIT).isEmpty();
            });

            assertThat(log.naming(CULPRIT)).singleElement().asString().contains("WARN", "event loop", "blocked");
            assertThat(log.with(Gate.class.getName() + ".block(")).hasSize(1);
        }
    }

    @Test
    void manySlowSubscribersFailNoOtherCallAndEndNoOtherLease() {
        int calls = 3_000;
        ReactiveRedisLocks locks = application.locks(application.builder(Topology.SINGLE));
        Sinks.Empty<Void> end = Sinks.empty();
        AtomicInteger working = new AtomicInteger();
        AtomicBoolean slow = new AtomicBoolean(true);
        CompletableFuture<Long> served = Flux.range(0, calls).flatMap(call -> locks.withLock("crowd:" + call, lock -> {
            working.incrementAndGet();
            return end.asMono().thenReturn(call);
        }).doOnNext(result -> {
            if (slow.get()) {
                Gate.sleep(5);
            }
        }), calls).count().toFuture();
        Await.until("all work", () -> working.get() == calls);
        Bystanders bystanders = new Bystanders(locks);

        try {
            end.tryEmitEmpty();
            Bystanders.assertCallsAreServed(locks);
            bystanders.assertLeasesAreKept();
        } finally {
            slow.set(false);
        }

        assertThat(served).succeedsWithin(Await.PATIENCE).isEqualTo((long) calls);
    }

    /** Work that was moved off the loop must behave as it does there. */
    @Test
    void workMayCallBlockWhenItsTurnHasRunLong() {
        ReactiveRedisLocks locks = application.locks(application.builder(Topology.SINGLE));

        List<Boolean> rejected = Flux.range(0, 16).flatMap(call -> locks.withLock("slow:" + call, lock -> {
            Gate.sleep(30);
            return Mono.just(Schedulers.isInNonBlockingThread());
        })).collectList().block(Await.PATIENCE);

        assertThat(rejected).hasSize(16).containsOnly(false);
    }

    @Test
    void writtenAcquisitionsDoNotKeepTheWindowShut() {
        FaultProxy proxy = application.own(FaultProxy.to(application.server()));
        ReactiveRedisLocks locks = application.locks(application.builder(proxy.uri()));
        proxy.delayReplies(Duration.ofMillis(100));
        Gate gate = application.gate();
        EventExecutor loop = loopOf(locks);
        LockOptions brief = locks.defaults().commandTimeout(Duration.ofSeconds(3));

        loop.execute(() -> {
            IntStream.range(0, 600).forEach(call -> locks.withLock("burst:" + call, brief, Mono::just)
                    .onErrorComplete().subscribe());
            loop.execute(gate::block); // after the task that writes the last of them
        });
        gate.awaitBlocked(1);

        assertThat(locks.withLock("later", lock -> Mono.just("served")).toFuture())
                .succeedsWithin(Await.PATIENCE).isEqualTo("served");
    }

    @Test
    void writtenRenewalIsRepeatedOnAFreeLoop() {
        EmbeddedRedis server = application.server();
        FaultProxy proxy = application.own(FaultProxy.to(server));
        ReactiveRedisLocks locks = application.locks(application.builder(proxy.uri()));
        RedisCommands<String, String> rival = application.rival(server);
        Gate gate = application.gate();
        EventExecutor loop = loopOf(locks);
        Duration expiry = Duration.ofSeconds(6);
        RedisLock lock = locks.acquire("job", locks.defaults().expiry(expiry).aroundWork()).block(Await.PATIENCE);
        proxy.delayReplies(Duration.ofMillis(200));

        AtomicLong left = new AtomicLong(Long.MAX_VALUE);
        Await.until("a renewal has run", () -> left.getAndSet(rival.pttl("job")) < left.get());
        loop.execute(gate::block);
        gate.awaitBlocked(1);
        proxy.delayReplies(Duration.ZERO);

        Await.within(expiry, () -> !lock.isAcquired());
        assertThat(lock.isAcquired()).isTrue();
    }

    @Test
    void firstConnectionForReplicasAvoidsALoopThatNoLockUses() {
        ReactiveRedisLocks locks = application.locks(
                application.builder(Topology.REPLICA).defaults(LocksFixture.PATIENT));
        Gate gate = application.gate();
        EventExecutor used = loopOf(locks);
        application.loops().stream().filter(loop -> loop != used).forEach(loop -> loop.execute(gate::block));
        gate.awaitBlocked(1);

        assertThat(locks.withLock("replicated", LocksFixture.PATIENT.replicas(1), lock -> Mono.just("served"))
                .toFuture()).succeedsWithin(Await.PATIENCE).isEqualTo("served");
    }

    private static EventExecutor loopOf(ReactiveRedisLocks locks) {
        return locks.query("any").then(Mono.fromSupplier(ThreadExecutorMap::currentExecutor))
                .repeatWhenEmpty(attempts -> attempts).block(Await.PATIENCE);
    }

    /** On a slow machine, work may start on another thread: then it is tried again. */
    private Gate blockInWork(ReactiveRedisLocks locks) {
        Gate gate = application.gate();
        locks.withLock(CULPRIT, lock -> Mono.just(gate).filter(any -> application.isOnEventLoop())
                .doOnNext(Gate::block)).repeatWhenEmpty(attempts -> attempts).toFuture();
        gate.awaitBlocked(1);
        return gate;
    }
}
