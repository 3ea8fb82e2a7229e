package io.redislock.reactor.threads;

import io.lettuce.core.api.sync.RedisCommands;
import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.util.concurrent.EventExecutor;
import io.netty.util.internal.ThreadExecutorMap;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.nio.charset.StandardCharsets;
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
@Tag("versions")
class BlockedEventLoopTest {

    private static final String CULPRIT = "culprit";

    @RegisterExtension
    final ApplicationFixture application = new ApplicationFixture();

    @ParameterizedTest
    @EnumSource
    void workThatBlocksFailsNoOtherCallAndEndsNoOtherLease(Topology topology) {
        ReactiveRedisLocks locks = application.connectLocks(application.builder(topology));
        UnrelatedJobs bystanders = new UnrelatedJobs(locks);

        blockInWork(locks);

        UnrelatedJobs.assertCallsAreServed(locks);
        bystanders.assertLeasesAreKept();
    }

    /** No call draws attention to the loop. */
    @Test
    void renewalsAloneLeaveABlockedLoop() {
        ReactiveRedisLocks locks = application.connectLocks(application.builder(Topology.SINGLE));
        UnrelatedJobs bystanders = new UnrelatedJobs(locks);

        blockInWork(locks);

        bystanders.assertLeasesAreKept();
    }

    /** One after the other, so that every connection is hit, whichever loop it is on. */
    @ParameterizedTest
    @EnumSource
    void codeThatUsesNoLockMayBlockEitherLoopAndTheSharedSchedulers(Topology topology) {
        ReactiveRedisLocks locks = application.connectLocks(application.builder(topology));
        application.newBlocker().occupySharedSchedulers();
        assertThat(application.loops()).hasSizeGreaterThan(1);

        for (EventExecutor loop : application.loops()) {
            try (ThreadBlocker blocker = application.newBlocker()) {
                loop.execute(blocker::block);
                blocker.awaitBlocked(1);

                UnrelatedJobs.assertCallsAreServed(locks);
            }
        }
    }

    /** The watchdog's timer is held until the work blocks, so that no false alarm uses up the loop's rate limit. */
    @Test
    void warningNamesTheKeyAndTheBlockingCodeOnce() {
        ThreadBlocker timer = application.newBlocker();
        TimeSource.SYSTEM.schedule(timer::block, Duration.ZERO);
        timer.awaitBlocked(1);
        ReactiveRedisLocks locks = application.connectLocks(application.builder(Topology.SINGLE));
        try (LoggedLines log = new LoggedLines()) {
            blockInWork(locks);
            timer.close();

            UnrelatedJobs.assertCallsAreServed(locks);
            Await.until("the key is logged", () -> !log.naming(CULPRIT).isEmpty());
            ThreadBlocker.sleep(1_000); // time enough to repeat the warning

            assertThat(log.naming(CULPRIT)).singleElement().asString().contains("WARN", "event loop", "blocked");
            assertThat(log.with(ThreadBlocker.class.getName() + ".block(")).hasSize(1);
        }
    }

    @Test
    void manySlowSubscribersFailNoOtherCallAndEndNoOtherLease() {
        int calls = 3_000;
        ReactiveRedisLocks locks = application.connectLocks(application.builder(Topology.SINGLE));
        Sinks.Empty<Void> end = Sinks.empty();
        AtomicInteger working = new AtomicInteger();
        AtomicBoolean slow = new AtomicBoolean(true);
        CompletableFuture<Long> served = Flux.range(0, calls).flatMap(call -> locks.withLock("crowd:" + call, lock -> {
            working.incrementAndGet();
            return end.asMono().thenReturn(call);
        }).doOnNext(result -> {
            if (slow.get()) {
                ThreadBlocker.sleep(5);
            }
        }), calls).count().toFuture();
        Await.until("all work", () -> working.get() == calls);
        UnrelatedJobs bystanders = new UnrelatedJobs(locks);

        try {
            end.tryEmitEmpty();
            UnrelatedJobs.assertCallsAreServed(locks);
            bystanders.assertLeasesAreKept();
        } finally {
            slow.set(false);
        }

        assertThat(served).succeedsWithin(Await.PATIENCE).isEqualTo((long) calls);
    }

    /** Work that was moved off the loop must behave as it does there. */
    @Test
    void workMayCallBlockWhenItsLoopIterationHasRunLong() {
        ReactiveRedisLocks locks = application.connectLocks(application.builder(Topology.SINGLE));

        List<Boolean> rejected = Flux.range(0, 16).flatMap(call -> locks.withLock("slow:" + call, lock -> {
            ThreadBlocker.sleep(30);
            return Mono.just(Schedulers.isInNonBlockingThread());
        })).collectList().block(Await.PATIENCE);

        assertThat(rejected).hasSize(16).containsOnly(false);
    }

    @Test
    void writtenAcquisitionsDoNotExhaustTheInFlightLimit() {
        FaultProxy proxy = application.closeAfterTest(FaultProxy.to(application.startServer()));
        ReactiveRedisLocks locks = application.connectLocks(application.builder(proxy.uri()));
        proxy.delayReplies(Duration.ofMillis(100));
        ThreadBlocker blocker = application.newBlocker();
        EventExecutor loop = loopOf(locks);
        LockOptions brief = locks.defaults().commandTimeout(Duration.ofSeconds(3));

        loop.execute(() -> {
            IntStream.range(0, 600).forEach(call -> locks.withLock("burst:" + call, brief, Mono::just)
                    .onErrorComplete().subscribe());
            loop.execute(blocker::block); // after the task that writes the last of them
        });
        blocker.awaitBlocked(1);

        assertThat(locks.withLock("later", lock -> Mono.just("served")).toFuture())
                .succeedsWithin(Await.PATIENCE).isEqualTo("served");
    }

    @Test
    void writtenRenewalIsRepeatedOnAFreeLoop() {
        EmbeddedRedis server = application.startServer();
        FaultProxy proxy = application.closeAfterTest(FaultProxy.to(server));
        ReactiveRedisLocks locks = application.connectLocks(application.builder(proxy.uri()));
        RedisCommands<String, String> rival = application.rivalConnection(server);
        ThreadBlocker blocker = application.newBlocker();
        EventExecutor loop = loopOf(locks);
        Duration expiry = Duration.ofSeconds(6);
        RedisLock lock = locks.acquire("job", locks.defaults().expiry(expiry).aroundWork()).block(Await.PATIENCE);
        proxy.delayReplies(Duration.ofMillis(200));

        AtomicLong left = new AtomicLong(Long.MAX_VALUE);
        Await.until("a renewal has run", () -> left.getAndSet(rival.pttl("job")) < left.get());
        loop.execute(blocker::block);
        blocker.awaitBlocked(1);
        proxy.delayReplies(Duration.ZERO);

        Await.within(expiry, () -> !lock.isAcquired());
        assertThat(lock.isAcquired()).isTrue();
    }

    @Test
    void firstConnectionForReplicasAvoidsALoopThatNoLockUses() {
        ReactiveRedisLocks locks = application.connectLocks(
                application.builder(Topology.REPLICA).defaults(LocksFixture.PATIENT));
        ThreadBlocker blocker = application.newBlocker();
        EventExecutor used = loopOf(locks);
        application.loops().stream().filter(loop -> loop != used).forEach(loop -> loop.execute(blocker::block));
        blocker.awaitBlocked(1);

        assertThat(locks.withLock("replicated", LocksFixture.PATIENT.replicas(1), lock -> Mono.just("served"))
                .toFuture()).succeedsWithin(Await.PATIENCE).isEqualTo("served");
    }

    @Test
    void loopThatBlocksAfterReadingTheReplyToWaitFailsNoCall() {
        ReactiveRedisLocks locks = application.connectLocks(application.builder(Topology.REPLICA));
        ThreadBlocker blocker = application.newBlocker();
        EventExecutor used = loopOf(locks);
        application.openChannels().stream().filter(channel -> channel.eventLoop() != used)
                .forEach(channel -> channel.pipeline().addFirst(new ChannelInboundHandlerAdapter() {
                    private long replies;

                    @Override
                    public void channelRead(ChannelHandlerContext context, Object bytes) {
                        replies += ((ByteBuf) bytes).toString(StandardCharsets.US_ASCII).lines().count();
                        context.fireChannelRead(bytes);
                        if (replies == 2) { // to DEL and WAIT
                            blocker.block();
                        }
                    }
                }));

        CompletableFuture<String> first = locks.withLock("replicated", lock -> Mono.just("served")).toFuture();
        blocker.awaitBlocked(1);

        assertThat(first).succeedsWithin(Await.PATIENCE).isEqualTo("served");
        UnrelatedJobs.assertCallsAreServed(locks);
    }

    private static EventExecutor loopOf(ReactiveRedisLocks locks) {
        return locks.query("any").then(Mono.fromSupplier(ThreadExecutorMap::currentExecutor))
                .repeatWhenEmpty(attempts -> attempts).block(Await.PATIENCE);
    }

    /** On a slow machine, work may start on another thread: then it is tried again. */
    private ThreadBlocker blockInWork(ReactiveRedisLocks locks) {
        ThreadBlocker blocker = application.newBlocker();
        locks.withLock(CULPRIT, lock -> Mono.just(blocker).filter(any -> application.isOnEventLoop())
                .doOnNext(ThreadBlocker::block)).repeatWhenEmpty(attempts -> attempts).toFuture();
        blocker.awaitBlocked(1);
        return blocker;
    }
}
