package io.redislock.reactor.threads;

import io.netty.util.concurrent.EventExecutor;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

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
            // A warning of an earlier test may still count against the rate limit.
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

    /** On a slow machine, work may start on another thread: then it is tried again. */
    private Gate blockInWork(ReactiveRedisLocks locks) {
        Gate gate = application.gate();
        locks.withLock(CULPRIT, lock -> Mono.just(gate).filter(any -> application.isOnEventLoop())
                .doOnNext(Gate::block)).repeatWhenEmpty(attempts -> attempts).toFuture();
        gate.awaitBlocked(1);
        return gate;
    }
}
