package io.redislock.reactor.work;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/** The first argument of {@link RedisLock#usingWhen} asks for a lock that it has already; in virtual time. */
@Tag("slow")
@Tag("versions")
class UsingWhenOwnLockTest {

    private static final Duration TENTH = Duration.ofMillis(100);
    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final LockOptions SHORT = LockOptions.defaults().expiry(Duration.ofSeconds(3));

    private final VirtualLocks on = new VirtualLocks();
    private final ReactiveRedisLocks locks = on.locks;

    @AfterEach
    void close() {
        on.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"waiting", "no wait", "only permit", "inner helper"})
    void endlessRetryAfterADroppedGrantGivesUpAfterOneExpiry(String how) {
        LockOptions options = switch (how) {
            case "no wait" -> SHORT.noWait();
            case "only permit" -> SHORT.permits(1);
            default -> SHORT;
        };
        Mono<RedisLock> attempt = locks.acquireOrFail("a", options);
        Mono<RedisLock> dropped = how.equals("inner helper")
                ? attempt.then(retried(RedisLock.usingWhen(attempt, Mono::just)))
                : retried(attempt.delayElement(SECOND));
        try (LoggedLines log = new LoggedLines()) {
            CompletableFuture<String> call = run(locks.acquireOrFail("other").then(dropped));

            on.pass(Duration.ofMillis(2_950));
            assertThat(call).isNotDone();
            on.pass(Duration.ofMillis(500));

            assertThat(call).failsWithin(Duration.ZERO).withThrowableThat().havingCause()
                    .isInstanceOf(IllegalStateException.class)
                    .withMessageContainingAll("\"a\"", "acquired already", "waitAtMost", "retry outside");
            assertThat(on.store.value("a")).isEmpty();
            assertThat(on.store.value("other")).isEmpty();
            assertThat(locks.inUse().waiting()).isEmpty();
            assertThat(log.with("waits for itself")).singleElement().asString().contains("waitAtMost", "retry outside");
        }
    }

    @Test
    void readLockThatAWriterWaitsForIsGivenUpToo() {
        CompletableFuture<String> reader =
                run(retried(locks.acquireOrFail("a", SHORT.readLock()).delayElement(SECOND)));
        CompletableFuture<String> writer = run(locks.acquireOrFail("a", SHORT.waitAtMost(MINUTE)));

        on.pass(Duration.ofSeconds(4));

        assertThat(reader).isCompletedExceptionally();
        assertThat(writer).isCompletedWithValue("ran");
    }

    @Test
    void callMayPollForASecondPermitForLongerThanTheExpiry() {
        Mono<RedisLock> permit = locks.acquireOrFail("a", SHORT.permits(2).noWait());
        RedisLock.usingWhen(permit, lock -> Mono.delay(MINUTE)).subscribe();
        CompletableFuture<String> call = run(permit.then(retried(permit)));

        on.pass(MINUTE.plus(SECOND));

        assertThat(call).isCompletedWithValue("ran");
    }

    @Test
    void retryOutsideTheHelperFindsTheKeyFree() {
        AtomicInteger checks = new AtomicInteger();
        Mono<RedisLock> checked = locks.acquireOrFail("a", SHORT.noWait())
                .delayUntil(lock -> checks.incrementAndGet() < 3 ? Mono.error(new Exception("not yet")) : Mono.empty());

        assertThat(RedisLock.usingWhen(checked, lock -> Mono.just("ran")).retry(2).toFuture())
                .isCompletedWithValue("ran");
    }

    @Test
    void singleProbeDoesNotEndASlowAcquisition() {
        CompletableFuture<String> call = run(locks.acquireOrFail("a", SHORT)
                .delayUntil(lock -> locks.acquire("a", SHORT.noWait())).delayElement(MINUTE));

        on.pass(MINUTE);

        assertThat(call).isCompletedWithValue("ran");
    }

    @Test
    void parallelBranchMayWaitInVainForLongerThanTheExpiry() {
        CompletableFuture<String> call = run(locks.acquireOrFail("a", SHORT)
                .delayUntil(lock -> locks.acquire("a", SHORT.waitAtMost(MINUTE))));

        on.pass(MINUTE.plus(SECOND));

        assertThat(call).isCompletedWithValue("ran");
    }

    @Test
    void eachGrantHasAnExpiryOfItsOwn() {
        Mono<Boolean> probedAndReleased = locks.acquireOrFail("a", SHORT)
                .delayUntil(lock -> locks.acquire("a", SHORT.noWait())).delayElement(SECOND)
                .flatMap(RedisLock::release);
        CompletableFuture<String> call = run(probedAndReleased.repeat(9).then(locks.acquireOrFail("a")));

        on.pass(MINUTE);

        assertThat(call).isCompletedWithValue("ran");
    }

    @Test
    void workThatHasBegunIsNotStoppedByABranchThatKeepsRetrying() {
        Mono<RedisLock> attempt = locks.acquireOrFail("a", SHORT.noWait());
        Mono<RedisLock> asking = attempt.retryWhen(Retry.fixedDelay(100, TENTH)).onErrorComplete()
                .cache(); // which passes no cancel on
        CompletableFuture<String> call = RedisLock.usingWhen(
                attempt.flatMap(lock -> Mono.firstWithSignal(asking, Mono.just(lock))),
                lock -> Mono.delay(MINUTE).thenReturn("ran")).toFuture();

        on.pass(MINUTE);

        assertThat(call).isCompletedWithValue("ran");
    }

    private static Mono<RedisLock> retried(Mono<RedisLock> attempt) {
        return attempt.timeout(TENTH).retryWhen(Retry.fixedDelay(Long.MAX_VALUE, TENTH));
    }

    private static CompletableFuture<String> run(Mono<RedisLock> acquisition) {
        return RedisLock.usingWhen(acquisition, lock -> Mono.just("ran")).toFuture();
    }
}
