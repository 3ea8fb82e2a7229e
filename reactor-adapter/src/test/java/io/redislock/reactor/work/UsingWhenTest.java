package io.redislock.reactor.work;

import static io.redislock.RedisLockException.busy;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNullPointerException;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;
import reactor.test.publisher.PublisherProbe;
import reactor.util.retry.Retry;

/** How {@link RedisLock#usingWhen} guards its work. {@link UsingWhenOwnershipTest} has which locks it releases. */
class UsingWhenTest {

    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final LockOptions DEFAULTS = LockOptions.defaults();

    private final VirtualLocks on = new VirtualLocks();
    private final ReactiveRedisLocks locks = on.locks;
    private final Mono<RedisLock> both = locks.acquire("a").then(locks.acquire("b"));
    private final PublisherProbe<Void> endless = PublisherProbe.of(Mono.never());

    @AfterEach
    void close() {
        on.close();
    }

    @Test
    void theCallersOwnBackoffGetsTheLockOnceItIsFree() {
        on.store.put("a", "another", SECOND);
        CompletableFuture<String> call = RedisLock.usingWhen(locks.acquireOrFail("a", DEFAULTS.noWait())
                .retryWhen(Retry.backoff(5, SECOND).filter(busy())), lock -> Mono.just(lock.key())).toFuture();

        assertThat(call).isNotDone();
        on.pass(MINUTE);

        assertThat(call).isCompletedWithValue("a");
        assertThat(locks.holds()).isEmpty();
    }

    @Test
    void allLocksAreRenewedUntilTheWorkEnds() {
        CompletableFuture<Long> call = RedisLock.usingWhen(both, lock -> Mono.delay(MINUTE)).toFuture();

        on.pass(MINUTE.minus(SECOND));
        assertThat(locks.holds()).hasSize(2);
        on.pass(SECOND);
        int commands = on.store.commands();
        on.pass(MINUTE);

        assertThat(call).isCompletedWithValue(0L);
        assertThat(on.store.commands()).isEqualTo(commands);
    }

    @Test
    void reactorsOperatorReleasesOnlyTheLockThatIsEmitted() {
        assertThat(Mono.usingWhen(both, lock -> Mono.empty(), RedisLock::release).toFuture()).isCompleted();

        assertThat(on.store.value("a")).isPresent();
        assertThat(on.store.value("b")).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "b"})
    void losingEitherLockCancelsTheWork(String key) {
        CompletableFuture<Void> call = RedisLock.usingWhen(both, lock -> endless.mono()).toFuture();

        on.store.delete(key);
        on.pass(MINUTE);

        endless.assertWasCancelled();
        assertLost(call, key);
    }

    @Test
    void aLossDuringTheAcquisitionPreventsTheWork() {
        CompletableFuture<Void> call = RedisLock.usingWhen(locks.acquire("a", DEFAULTS.noRenewal())
                .delayElement(MINUTE).then(locks.acquire("b")), lock -> endless.mono()).toFuture();

        on.pass(MINUTE);

        endless.assertWasNotSubscribed();
        assertLost(call, "a");
    }

    @Test
    void aLockThatTheEngineHasReleasedAfterARevocationPreventsTheWork() {
        CompletableFuture<Void> call = RedisLock.usingWhen(
                locks.acquire("a").delayElement(SECOND).then(locks.acquire("b")), lock -> endless.mono()).toFuture();

        locks.revoke("a").subscribe();
        on.pass(SECOND);

        endless.assertWasNotSubscribed();
        assertLost(call, "a");
    }

    @Test
    void aLostLockThatTheUserHasReleasedDoesNotCount() {
        CompletableFuture<String> call = RedisLock.usingWhen(locks.acquire("a", DEFAULTS.noRenewal())
                .flatMap(a -> locks.acquire("b").delayElement(MINUTE).delayUntil(b -> a.release())),
                lock -> Mono.just("done")).toFuture();

        on.pass(MINUTE);

        assertThat(call).isCompletedWithValue("done");
    }

    @Test
    void anEarlierHandleIsWatchedButNotRenewed() {
        RedisLock earlier = locks.acquire("a", locks.defaults().expiry(Duration.ofSeconds(30))).block();
        CompletableFuture<Void> call = RedisLock.usingWhen(Mono.just(earlier), lock -> endless.mono()).toFuture();

        on.pass(MINUTE);

        endless.assertWasCancelled();
        assertLost(call, "a");
    }

    @Test
    void aCancelStopsTheWorkAndReleasesAll() {
        RedisLock.usingWhen(both, lock -> endless.mono()).subscribe().dispose();

        endless.assertWasCancelled();
        assertThat(locks.holds()).isEmpty();
    }

    @Test
    void theWorkFinishesOnACancelIfAnyAcquisitionRequestsIt() {
        RedisLock.usingWhen(locks.acquire("a", DEFAULTS.finishOnCancel()).then(locks.acquire("b")),
                lock -> Mono.delay(SECOND)).subscribe().dispose();

        assertThat(locks.holds()).hasSize(2);
        on.pass(SECOND);
        assertThat(locks.holds()).isEmpty();
    }

    @Test
    void aJoiningAcquisitionCanRequestFinishOnCancelToo() {
        locks.withLock("a", outer -> RedisLock.usingWhen(locks.acquire("a", DEFAULTS.reentrant().finishOnCancel()),
                lock -> Mono.delay(SECOND))).subscribe().dispose();

        assertThat(on.store.value("a")).isPresent();
        on.pass(SECOND);
        assertThat(on.store.value("a")).isEmpty();
    }

    @Test
    void theEmittedLockIsCurrentAndEachCanBeJoined() {
        assertThat(RedisLock.usingWhen(both, lock -> RedisLock.current().map(current -> current == lock)).toFuture())
                .isCompletedWithValue(true);
        assertThat(RedisLock.usingWhen(both, lock ->
                locks.withLocks(List.of("a", "b"), DEFAULTS.reentrant(), joined -> Mono.just("joined"))).toFuture())
                .isCompletedWithValue("joined");
    }

    @Test
    void aDrainWaitsForTheWorkAndAdmitsItsCalls() {
        ReactiveRedisLocks draining = on.configured(builder -> builder.drainTimeout(MINUTE));
        CompletableFuture<String> call = RedisLock.usingWhen(draining.acquire("a"),
                lock -> Mono.delay(SECOND).then(draining.withLock("b", inner -> Mono.just("done")))).toFuture();

        CompletableFuture<Void> closed = draining.close().toFuture();
        assertThat(closed).isNotDone();
        on.pass(SECOND);

        assertThat(call).isCompletedWithValue("done");
        assertThat(closed).isCompleted();
    }

    @Test
    void aLeadersJobThatIsRejectedHalfwayDoesNotHoldUpTheDrain() {
        ReactiveRedisLocks draining = on.configured(builder -> builder.drainTimeout(MINUTE));
        draining.whileLeader("leader", term -> RedisLock.usingWhen(
                draining.acquire("a").delayElement(SECOND).then(draining.acquire("b")), lock -> endless.mono()))
                .onErrorComplete().subscribe();

        CompletableFuture<Void> closed = draining.close().toFuture();
        on.pass(SECOND);

        assertThat(closed).isCompleted();
        endless.assertWasNotSubscribed();
    }

    @Test
    void busyMatchesOnlyAnErrorOfTheAcquisition() {
        on.store.put("busy", "another", MINUTE);
        Mono<RedisLock> refused = locks.acquireOrFail("busy", DEFAULTS.noWait());

        assertThat(failure(RedisLock.usingWhen(both.then(refused), Mono::just).toFuture())).matches(busy());
        assertThat(failure(RedisLock.usingWhen(both, lock -> refused).toFuture())).matches(busy().negate());
    }

    @Test
    void manyValuesFollowTheDemandUnderTheLock() {
        StepVerifier.create(RedisLock.usingWhenMany(both, lock -> Flux.range(1, 3)), 1)
                .expectNext(1)
                .then(() -> assertThat(locks.holds()).hasSize(2))
                .thenRequest(2)
                .expectNext(2, 3)
                .verifyComplete();
        assertThat(locks.holds()).isEmpty();
    }

    @Test
    void aCachedAcquisitionFailsTheSecondTime() {
        Mono<String> call = RedisLock.usingWhen(locks.acquire("a").cache(), lock -> Mono.just("done"));

        assertThat(call.toFuture()).isCompletedWithValue("done");
        assertThat(failure(call.toFuture())).isInstanceOf(IllegalStateException.class).hasMessageContaining("cache");
    }

    @Test
    void nullIsRejectedAtAssembly() {
        assertThatNullPointerException().isThrownBy(() -> RedisLock.usingWhen(null, Mono::just))
                .withMessage("acquisition");
        assertThatNullPointerException().isThrownBy(() -> RedisLock.usingWhenMany(both, null)).withMessage("work");
    }

    private void assertLost(CompletableFuture<?> call, String key) {
        assertThat(failure(call)).isInstanceOfSatisfying(LockLostException.class,
                lost -> assertThat(lost.key()).isEqualTo(key));
        assertThat(locks.holds()).isEmpty();
    }

    private static Throwable failure(CompletableFuture<?> call) {
        assertThat(call).isCompletedExceptionally();
        return call.handle((value, failure) -> failure).join();
    }
}
