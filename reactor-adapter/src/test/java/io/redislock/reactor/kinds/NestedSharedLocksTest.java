package io.redislock.reactor.kinds;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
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

    @ParameterizedTest
    @ValueSource(strings = {"withLock", "withLocks", "usingWhen", "bare", "reentrantInsideRead"})
    void readThatOutlastsTheOuterOneHasItsOwnHour(String form) {
        List<RedisLock> held = new ArrayList<>();
        Function<RedisLock, Mono<Void>> work = lock -> Mono.<Void>never().doFirst(() -> held.add(lock));
        startAtEndOfLongRead(switch (form) {
            case "withLock" -> locks.withLock("k", READ, work);
            case "withLocks" -> locks.withLocks(List.of("k"), READ, all -> work.apply(all.get("k")));
            case "usingWhen" -> RedisLock.usingWhen(locks.acquireOrFail("k", READ), work);
            case "bare" -> locks.acquire("k", READ).doOnNext(held::add);
            default -> locks.withLock("k", READ, read -> start(locks.withLock("k", READ.reentrant(), work)));
        });

        virtual.pass(Duration.ofMinutes(59));
        assertThat(held).singleElement().matches(RedisLock::isAcquired);
        assertThat(canWrite()).isFalse();

        virtual.pass(Duration.ofMinutes(2));
        assertThat(held.get(0).loss()).contains(LockLoss.MAX_HOLD_REACHED);
        assertThat(canWrite()).isTrue();
    }

    @Test
    void workOfReactorsUsingWhenThatOutlastsTheOuterReadKeepsWritersOutUntilItEnds() {
        startAtEndOfLongRead(Mono.usingWhen(locks.acquire("k", READ.expiry(Duration.ofMinutes(1))),
                lock -> Mono.delay(Duration.ofHours(3)), RedisLock::release));

        virtual.pass(Duration.ofMinutes(179));
        assertThat(canWrite()).isFalse();

        virtual.pass(Duration.ofMinutes(1));
        assertThat(canWrite()).isTrue();
    }

    @Test
    void readThatOutlastsAReentrantJobHasItsOwnHour() {
        List<RedisLock> held = new ArrayList<>();
        Mono<?> lateRead = Mono.delay(Duration.ofMinutes(50)).then(locks.acquire("k", READ)).doOnNext(held::add);
        locks.withLock("k", READ, outer -> start(locks.withLock("k", READ.reentrant(), job -> lateRead))).subscribe();

        virtual.pass(Duration.ofMinutes(109));
        assertThat(held).singleElement().matches(RedisLock::isAcquired);

        virtual.pass(Duration.ofMinutes(2));
        assertThat(canWrite()).isTrue();
    }

    @Test
    void innerReadsDoNotProlongAReentrantJob() {
        Mono<Void> reads = locks.withLock("k", READ, inner -> Mono.delay(Duration.ofMinutes(7))).repeat().then();
        startAtEndOfLongRead(locks.withLock("k", READ.reentrant(), job -> reads));

        virtual.pass(Duration.ofMinutes(11));

        assertThat(canWrite()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void innerReadsDoNotChangeTheMaximumHoldOfTheOuterOne(int hours) {
        List<RedisLock> unreleased = new ArrayList<>();
        var read = locks.withLock("k", READ.autoRenew(Duration.ofHours(hours)), outer -> locks.acquire("k", READ)
                .doOnNext(unreleased::add)
                .thenMany(locks.withLock("k", READ, inner -> Mono.delay(Duration.ofMinutes(7))).repeat()).then())
                .toFuture();

        virtual.pass(Duration.ofHours(hours).minusSeconds(1));
        assertThat(read).isNotDone();

        virtual.pass(Duration.ofSeconds(1));
        assertThat(read).isCompletedExceptionally();
        assertThat(unreleased.get(0).loss()).contains(LockLoss.MAX_HOLD_REACHED);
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

    @Test
    void manyInnerPermitsThatWaitAreWarnedOfTogether() {
        try (LoggedLines log = new LoggedLines()) {
            List<CompletableFuture<String>> calls = IntStream.range(0, 200).mapToObj(call -> {
                Mono<String> inner = locks.withLock("k" + call, PERMIT, second -> Mono.just("done"));
                locks.withLock("k" + call, PERMIT, other -> Mono.delay(Duration.ofSeconds(1))).subscribe();
                return locks.withLock("k" + call, PERMIT, first -> inner).toFuture();
            }).toList();
            virtual.pass(Duration.ofSeconds(11));

            assertThat(calls).allSatisfy(call -> assertThat(call).isCompletedWithValue("done"));
            assertThat(log.with("WARN")).satisfiesExactly(
                    first -> assertThat(first).contains("for itself", "reentrant()"),
                    rest -> assertThat(rest).contains("199 more"));
        }
    }

    @Test
    void chainOfJobsThatStartTheirSuccessorsLetsAWriterIn() {
        AtomicInteger runs = new AtomicInteger();
        chainOfJobs(runs).subscribe();

        var write = locks.withLock("k", lock -> Mono.just(runs.get())).toFuture();
        virtual.pass(Duration.ofSeconds(9));

        assertThat(write).isCompletedWithValue(3);
        assertThat(runs).hasValueGreaterThan(50);
    }

    @Test
    void readsInsideAJobThatHasJoinedInTimeDoNotWaitBehindAWriter() {
        Mono<String> lastRead = locks.withLock("k", READ.reentrant(), last -> Mono.just("read"));
        Mono<String> lateRead = Mono.delay(Duration.ofSeconds(1)).then(locks.withLock("k", READ, late -> lastRead));
        CompletableFuture<String> read = new CompletableFuture<>();
        locks.withLock("k", READ, outer -> start(locks.withLock("k", READ,
                job -> locks.withLock("k", READ, inner -> lateRead)).doOnNext(read::complete))).subscribe();

        var write = locks.withLock("k", lock -> Mono.just("written")).toFuture();
        virtual.pass(Duration.ofSeconds(2));

        assertThat(read).isCompletedWithValue("read");
        assertThat(write).isCompleted();
    }

    private Mono<Void> chainOfJobs(AtomicInteger runs) {
        return locks.withLock("k", READ, job -> Mono.delay(Duration.ofMillis(100))
                .then(Mono.defer(() -> runs.incrementAndGet() < 100 ? start(chainOfJobs(runs)) : Mono.empty())));
    }

    private void startAtEndOfLongRead(Mono<?> job) {
        var read = locks.withLock("k", READ, outer -> Mono.delay(Duration.ofMinutes(50)).then(start(job))).toFuture();
        virtual.pass(Duration.ofMinutes(50));
        assertThat(read).isCompleted();
    }

    private static Mono<Void> start(Mono<?> job) {
        return Mono.deferContextual(context -> Mono.just(job.onErrorComplete().contextWrite(context).toFuture()))
                .then();
    }

    private boolean canWrite() {
        return locks.acquire("k", LockOptions.defaults().noWait()).flatMap(RedisLock::release).hasElement().block();
    }

    private CompletableFuture<Boolean> sharesLease(LockOptions outer, LockOptions inner) {
        return locks.withLock("k", outer, first -> locks.withLock("k", inner,
                second -> Mono.just(second.value().equals(first.value())))).toFuture();
    }
}
