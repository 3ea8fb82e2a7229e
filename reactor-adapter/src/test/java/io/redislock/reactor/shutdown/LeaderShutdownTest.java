package io.redislock.reactor.shutdown;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

class LeaderShutdownTest {

    private static final LockOptions JOIN = LockOptions.defaults().reentrant();
    private static final Duration TICK = Duration.ofMillis(100);
    private static final Duration SECOND = Duration.ofSeconds(1);

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.configured(builder -> builder.drainTimeout(Duration.ofSeconds(5)));
    private final List<Long> started = new ArrayList<>();

    @AfterEach
    void close() {
        virtual.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"job:%d", "one-at-a-time", "leader"})
    void runningJobsFinishAndNoOthersStart(String keys) {
        virtual.store.latency(Duration.ofMillis(1));
        CompletableFuture<List<Long>> finished = locks.whileLeader("leader", term -> Flux.interval(TICK)
                .flatMap(number -> job(keys.formatted(number), number))).collectList().toFuture();
        virtual.pass(Duration.ofMillis(950));
        List<Long> beforeTheDrain = List.copyOf(started);

        CompletableFuture<Void> closed = locks.close().toFuture();
        virtual.pass(TICK.multipliedBy(4));

        assertThat(started).isNotEmpty().isEqualTo(beforeTheDrain);
        assertThat(finished).isCompletedWithValue(beforeTheDrain);
        assertThat(closed).isCompleted();
        assertThat(virtual.store.value("leader")).isEmpty();
    }

    @Test
    void otherRejectedCallsNeitherCancelAJobNorProlongTheDrain() {
        virtual.store.put("b", "other", null);
        CompletableFuture<List<Object>> finished = locks.whileLeader("leader", term -> Flux.<Object>merge(job("job", 1),
                locks.withLocks(List.of("a", "b"), Mono::just), locks.acquire("b"),
                Mono.delay(TICK).then(locks.take("c", "v", SECOND)))).collectList().toFuture();

        CompletableFuture<Void> closed = locks.close().toFuture();
        virtual.pass(SECOND);

        assertThat(finished).isCompletedWithValue(List.of(1L));
        assertThat(closed).isCompleted();
    }

    @Test
    void ticksThatPileUpBehindARejectedJobAreNoError() {
        locks.withLock("other", lock -> Mono.delay(SECOND)).subscribe();
        CompletableFuture<Void> leader = locks.whileLeader("leader", term -> Flux.interval(TICK)
                .concatMap(tick -> locks.withLock("job", Mono::just))).then().toFuture();

        locks.close().subscribe();
        virtual.pass(SECOND);

        assertThat(leader).isCompleted();
    }

    @Test
    void jobOnOtherLocksFailsOnceThoseAreClosed() {
        CompletableFuture<Void> leader =
                virtual.locks.whileLeader("leader", term -> job("job", 1).repeat(9)).then().toFuture();

        locks.close().subscribe();
        virtual.pass(SECOND);

        assertThat(started).hasSize(1);
        assertThatThrownBy(() -> leader.getNow(null)).hasCauseInstanceOf(LockUnavailableException.class);
    }

    @Test
    void repeatedCandidacyEnds() {
        CompletableFuture<Void> leader = locks.whileLeader("leader", term -> Mono.never()).repeat(99).then().toFuture();

        assertThat(locks.close().toFuture()).isCompleted();
        virtual.pass(SECOND);

        assertThatThrownBy(() -> leader.getNow(null)).hasCauseInstanceOf(LockUnavailableException.class);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void noLoopOfCandidaciesSpins(boolean assembledAnew) {
        Flux<Object> candidacy = assembledAnew ? Flux.defer(() -> locks.whileLeader("leader", term -> Mono.never()))
                : locks.whileLeader("leader", term -> Mono.never());
        AtomicInteger rounds = new AtomicInteger();
        Disposable loop = candidacy.doFirst(rounds::incrementAndGet).repeat(99).retry(99).subscribe();

        locks.close().subscribe();
        virtual.pass(SECOND);
        loop.dispose();

        assertThat(rounds).hasValueBetween(2, 7);
    }

    @Test
    void candidacyOnClosedLocksCompletes() {
        locks.close().subscribe();

        CompletableFuture<List<RedisLock>> terms = locks.whileLeader("leader", Mono::just).collectList().toFuture();
        virtual.pass(SECOND);

        assertThat(terms).isCompletedWithValue(List.of());
    }

    @Test
    void onlyAJobThatIsCutOffIsAWarning() {
        locks.whileLeader("idle", term -> Mono.never()).subscribe();
        locks.whileLeader("busy", term -> locks.withLock("busy", JOIN, job -> Mono.never())).subscribe();

        try (LoggedLines log = new LoggedLines()) {
            locks.close().subscribe();
            virtual.pass(Duration.ofSeconds(5));

            assertThat(log.naming("idle")).isEmpty();
            assertThat(log.with("WARN")).singleElement().asString().contains("\"busy\"", "CLOSED");
        }
    }

    private Mono<Long> job(String key, long number) {
        return locks.withLock(key, JOIN, lock -> {
            started.add(number);
            return Mono.delay(TICK.multipliedBy(3)).then(locks.withLock("step:" + number, step -> Mono.just(number)));
        });
    }
}
