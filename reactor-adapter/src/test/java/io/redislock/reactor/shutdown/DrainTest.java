package io.redislock.reactor.shutdown;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

class DrainTest {

    private static final Duration DRAIN = Duration.ofMinutes(5);
    private static final LockOptions FINISHING = LockOptions.defaults().finishOnCancel();
    private static final String CUT_OFF_WARNING = "Closing cancels work that was meant to finish";
    private static final String WAITING_NOTICE = "Closing waits";

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.configured(builder -> builder.drainTimeout(DRAIN));

    @AfterEach
    void close() {
        virtual.close();
    }

    /** Not on Redis, where a wake-up may put an attempt for the first waiter in flight at any moment. */
    @Test
    void firstWaiterHasAKnownOutcomeWhenClosedBetweenAttempts() {
        virtual.store.put("busy", "another", null);
        CompletableFuture<?> waiting = virtual.locks.acquire("busy").toFuture();

        virtual.locks.close().subscribe();

        assertThat(waiting).failsWithin(Duration.ZERO).withThrowableThat().havingCause()
                .withMessageContaining("closed").hasFieldOrPropertyWithValue("outcomeUnknown", false);
    }

    @Test
    void runningWorkFinishesAndGetsTheLocksItNeeds() {
        CompletableFuture<String> result = locks.withLock("a", a -> Mono.delay(Duration.ofMinutes(2))
                .then(locks.withLock("b", b -> Mono.just("done")))).toFuture();
        CompletableFuture<Void> closed = locks.close().toFuture();
        assertThat(closed).isNotDone();

        virtual.pass(Duration.ofMinutes(2));

        assertThat(result).isCompletedWithValue("done");
        assertThat(closed).isCompleted();
        assertThat(virtual.store.value("a")).isEmpty();
    }

    @Test
    void messageOfAnEndlessStreamDeliversItsResultAfterTheStreamsTime() {
        ReactiveRedisLocks byDefault = virtual.configured(builder -> { });
        CompletableFuture<Long> acknowledged = new CompletableFuture<>();
        byDefault.withLockMany("consumer", consumer -> byDefault
                .withLock("message", message -> Mono.delay(Duration.ofSeconds(8)))
                .doOnNext(acknowledged::complete).concatWith(Mono.never())).onErrorComplete().subscribe();
        CompletableFuture<Void> closed = byDefault.close().toFuture();

        virtual.pass(Duration.ofSeconds(9));

        assertThat(acknowledged).isCompleted();
        assertThat(closed).isCompleted();
    }

    @Test
    void streamGoesOnWhileOtherWorkMayAwaitIt() {
        ReactiveRedisLocks byDefault = virtual.configured(builder -> { });
        Flux<Long> steps = byDefault.withLockMany("steps", all -> Flux.range(0, 8)
                .concatMap(step -> byDefault.withLock("step", lock -> Mono.delay(Duration.ofSeconds(1)))));
        CompletableFuture<Long> paid = Mono.usingWhen(byDefault.acquireOrFail("payment"), lock -> steps.count(),
                RedisLock::release).toFuture();
        byDefault.close().subscribe();

        virtual.pass(Duration.ofSeconds(9));

        assertThat(paid).isCompletedWithValue(8L);
    }

    @Test
    void drainSaysOnceThatItWaitsForWork() {
        try (LoggedLines log = new LoggedLines()) {
            locks.withLock("a", a -> Mono.never()).toFuture();
            virtual.pass(Duration.ofSeconds(1));
            locks.withLock("b", b -> Mono.never()).toFuture();

            locks.close().subscribe();
            locks.close().subscribe();

            assertThat(log.with(WAITING_NOTICE)).singleElement().asString()
                    .contains("INFO", "300000 ms", "\"a\" and 1 more");
        }
    }

    @Test
    void noticeOfTheDefaultDrainNamesTheLimitOfAStream() {
        ReactiveRedisLocks plain = virtual.configured(builder -> { });
        plain.withLockMany("stream", lock -> Flux.never()).onErrorComplete().subscribe();

        try (LoggedLines log = new LoggedLines()) {
            plain.close().subscribe();

            assertThat(log.with(WAITING_NOTICE)).singleElement().asString().contains("20000 ms", "only 5000 ms");
        }
    }

    @Test
    void closingThatWaitsForNoWorkDoesNotSayThatItWaits() {
        try (LoggedLines log = new LoggedLines()) {
            locks.withLock("ended", ended -> Mono.empty()).block();
            locks.whileLeader("leader", term -> Mono.never()).then().toFuture();
            virtual.locks.withLock("without a drain timeout", lock -> Mono.never()).toFuture();

            locks.close().subscribe();
            virtual.locks.close().subscribe();

            assertThat(log.with(WAITING_NOTICE)).isEmpty();
        }
    }

    @Test
    void workHasTwentySecondsByDefault() {
        ReactiveRedisLocks plain = virtual.configured(builder -> { });
        CompletableFuture<Long> job = plain.withLock("job", lock -> Mono.delay(Duration.ofSeconds(19))).toFuture();
        CompletableFuture<?> endless = plain.withLock("endless", lock -> Mono.never()).toFuture();
        CompletableFuture<Void> closed = plain.close().toFuture();

        virtual.pass(Duration.ofSeconds(19));
        assertThat(job).isCompleted();
        assertThat(closed).isNotDone();
        virtual.pass(Duration.ofSeconds(1));

        assertThat(endless).isCompletedExceptionally();
        assertThat(closed).isCompleted();
    }

    @Test
    void neitherALeaderNorABareHandleDelaysClosingByDefault() {
        ReactiveRedisLocks plain = virtual.configured(builder -> { });
        plain.whileLeader("leader", term -> Mono.never()).subscribe();
        RedisLock handle = plain.acquire("handle", LockOptions.defaults().aroundWork()).block();

        try (LoggedLines log = new LoggedLines()) {
            assertThat(plain.close().toFuture()).isCompleted();
            assertThat(log.with(WAITING_NOTICE)).isEmpty();
        }
        assertThat(handle.loss()).hasValue(LockLoss.CLOSED);
        assertThat(virtual.store.value("handle")).isEmpty();
    }

    @Test
    void waitingAndNewCallsAreRejected() {
        RedisLock holder = locks.acquire("a").block();

        StepVerifier.create(locks.acquire("a")).then(locks.close()::subscribe)
                .verifyError(LockUnavailableException.class);
        StepVerifier.create(locks.acquire("b")).verifyError(LockUnavailableException.class);
        StepVerifier.create(locks.take("b", "v", DRAIN)).verifyError(LockUnavailableException.class);

        assertThat(holder.isAcquired()).isTrue();
        assertThat(holder.release().then(locks.close()).toFuture()).isCompleted();
    }

    @Test
    void workIsCancelledWhenTheTimeIsUp() {
        StepVerifier.create(locks.withLock("a", a -> Mono.never())).then(locks.close()::subscribe)
                .then(() -> virtual.pass(DRAIN))
                .verifyErrorMatches(error -> ((LockLostException) error).reason() == LockLoss.CLOSED);

        assertThat(virtual.store.value("a")).isEmpty();
    }

    @Test
    void workThatIsCutOffFailsWithAnErrorThatNamesTheDrainTimeout() {
        StepVerifier.create(virtual.locks.withLock("a", FINISHING, a -> Mono.never()))
                .then(virtual.locks.close()::subscribe)
                .verifyErrorSatisfies(error -> assertThat(error).isInstanceOf(LockLostException.class)
                        .hasMessageContainingAll("drain timeout", "drainTimeout", "redislock.drain-timeout"));
    }

    @Test
    void closingWarnsOnceOfAllWorkThatWasMeantToFinish() {
        try (LoggedLines log = new LoggedLines()) {
            virtual.locks.withLock("a", FINISHING, a -> Mono.never()).subscribe().dispose();
            RedisLock.usingWhen(virtual.locks.acquireOrFail("b", FINISHING), b -> Mono.never()).toFuture();
            virtual.locks.withLock("c", c -> virtual.locks.withLock("c", FINISHING.reentrant(), again -> Mono.never()))
                    .toFuture();

            virtual.locks.close().subscribe();
            virtual.locks.close().subscribe();

            assertThat(log.with(CUT_OFF_WARNING)).singleElement().asString()
                    .contains("WARN", " and 2 more", "drain timeout of 0 ms", "redislock.drain-timeout");
        }
    }

    @Test
    void closingWarnsOnlyWhenTheDrainHasEnded() {
        try (LoggedLines log = new LoggedLines()) {
            locks.withLock("quick", FINISHING, quick -> Mono.delay(Duration.ofMinutes(1))).toFuture();
            locks.withLock("slow", FINISHING, slow -> Mono.never()).toFuture();
            locks.close().subscribe();
            assertThat(log.with(CUT_OFF_WARNING)).isEmpty();

            virtual.pass(DRAIN);

            assertThat(log.with(CUT_OFF_WARNING)).singleElement().asString()
                    .contains("the lock \"slow\", because the drain timeout of 300000 ms");
        }
    }

    @Test
    void closingDoesNotWarnOfLeadersHandlesOrWorkThatMayBeCancelled() {
        try (LoggedLines log = new LoggedLines()) {
            virtual.locks.whileLeader("leader", FINISHING, term -> Mono.never()).subscribe();
            RedisLock handle = virtual.locks.acquire("handle", FINISHING).block();
            virtual.locks.withLock("read", read -> Mono.never()).toFuture();
            assertThat(virtual.locks.holds()).hasSize(3);

            virtual.locks.close().subscribe();

            assertThat(handle.isAcquired()).isFalse();
            assertThat(log.with(CUT_OFF_WARNING)).isEmpty();
        }
    }

    @Test
    void negativeTimeoutIsRejected() {
        assertThatThrownBy(() -> virtual.configured(builder -> builder.drainTimeout(DRAIN.negated())))
                .isInstanceOf(IllegalArgumentException.class).hasMessageContaining("drainTimeout");
    }
}
