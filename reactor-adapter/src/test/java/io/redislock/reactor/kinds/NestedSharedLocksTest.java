package io.redislock.reactor.kinds;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** Read locks and permits inside work that holds the same key, without {@code reentrant()}. */
class NestedSharedLocksTest {

    private static final LockOptions READ = LockOptions.defaults().readLock();
    private static final LockOptions PERMIT = LockOptions.defaults().permits(2);

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.locks;

    @AfterEach
    void close() {
        virtual.close();
    }

    static Stream<LockOptions> outerReads() {
        return Stream.of(READ, READ.autoRenew(Duration.ofHours(2)), READ.expiry(Duration.ofSeconds(5)),
                READ.holdAtLeast(Duration.ofMillis(1)), READ.fenced());
    }

    @ParameterizedTest
    @MethodSource("outerReads")
    void innerReadDoesNotWaitBehindAWriter(LockOptions outer) {
        CompletableFuture<Boolean> writerWaits = new CompletableFuture<>();
        var read = locks.withLock("k", outer, first -> Mono.fromFuture(writerWaits)
                .then(locks.withLock("k", READ, second -> Mono.just("read")))).toFuture();
        var write = locks.withLock("k", lock -> Mono.just("written")).toFuture();

        writerWaits.complete(true);
        virtual.pass(Duration.ofSeconds(1));

        assertThat(read).isCompletedWithValue("read");
        assertThat(write).isCompletedWithValue("written");
    }

    static Stream<LockOptions> readsThatNeedMore() {
        return Stream.of(READ.fenced(), READ.holdAtLeast(Duration.ofSeconds(1)), READ.holdAfter(Duration.ofSeconds(1)),
                READ.noRenewal(), READ.autoRenew(Duration.ofSeconds(1)), READ.autoRenew(Duration.ofHours(2)));
    }

    @ParameterizedTest
    @MethodSource("readsThatNeedMore")
    void readThatTheLeaseCannotServeGetsItsOwn(LockOptions inner) {
        assertThat(sharesLease(READ, inner)).isCompletedWithValue(false);
    }

    @Test
    void bareHandleJoinsUnlessItIsAFixedLease() {
        for (LockOptions inner : List.of(READ, READ.expiry(Duration.ofSeconds(1)))) {
            assertThat(locks.withLock("k", READ, first -> locks.acquire("k", inner).delayUntil(RedisLock::release)
                    .map(second -> second.value().equals(first.value()))).toFuture())
                    .isCompletedWithValue(inner == READ);
        }
    }

    @Test
    void handleOfReactorsUsingWhenJoinsAlthoughItsCallNamesAnExpiry() {
        Mono<RedisLock> inner = locks.acquire("k", READ.expiry(Duration.ofSeconds(1)));

        assertThat(locks.withLock("k", READ, first -> Mono.usingWhen(inner,
                second -> Mono.just(second.value().equals(first.value())), RedisLock::release)).toFuture())
                .isCompletedWithValue(true);
    }

    @Test
    void readsBeyondTheLimitOfJoinedCallsGetTheirOwnLease() {
        Mono<String> nested = Mono.just("read");
        for (int depth = 0; depth < 110; depth++) {
            Mono<String> inner = nested;
            nested = locks.withLock("k", READ, lock -> inner);
        }
        CompletableFuture<String> result = nested.toFuture();
        virtual.pass(Duration.ofSeconds(1));

        assertThat(result).isCompletedWithValue("read");
    }

    @Test
    void backgroundReadIsNotBoundByTheShorterHoldOfTheOuterOne() {
        List<RedisLock> ofJob = new ArrayList<>();
        locks.withLock("k", READ.noRenewal(), outer -> Mono.deferContextual(context -> Mono.just(
                locks.withLock("k", READ, inner -> Mono.never().doFirst(() -> ofJob.add(inner)))
                        .onErrorComplete().contextWrite(context).toFuture()))).subscribe();

        virtual.pass(Duration.ofMinutes(5));

        assertThat(ofJob).singleElement().matches(RedisLock::isAcquired);
    }

    @Test
    void innerPermitIsASecondOneAndWarnsOnlyIfItMustWait() {
        try (LoggedLines log = new LoggedLines()) {
            assertThat(sharesLease(PERMIT, PERMIT)).isCompletedWithValue(false);
            assertThat(log.with("for itself")).isEmpty();

            RedisLock other = locks.acquire("k", PERMIT).toFuture().join();
            CompletableFuture<Boolean> waiting = sharesLease(PERMIT, PERMIT);
            virtual.pass(Duration.ofSeconds(3));
            assertThat(log.with("for itself")).singleElement().asString().contains("\"k\"", "reentrant()");

            other.release().subscribe();
            virtual.pass(Duration.ofSeconds(3));
            assertThat(waiting).isCompletedWithValue(false);
        }
    }

    private CompletableFuture<Boolean> sharesLease(LockOptions outer, LockOptions inner) {
        return locks.withLock("k", outer, first -> locks.withLock("k", inner,
                second -> Mono.just(second.value().equals(first.value())))).toFuture();
    }
}
