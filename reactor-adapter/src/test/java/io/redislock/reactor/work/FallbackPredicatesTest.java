package io.redislock.reactor.work;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;
import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.test.InMemoryLocks;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionException;
import java.util.function.BiFunction;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** {@code busy()} and {@code unavailable()} hold for a call's own lock, and never once its work has begun. */
class FallbackPredicatesTest {

    private static final List<String> KEYS = List.of("a", "key");

    enum Form {
        MONO((locks, work) -> locks.withLock("key", lock -> work)),
        FLUX((locks, work) -> locks.withLockMany("key", lock -> work)),
        BLOCKING((locks, work) -> locks.withLockCallable("key", lock -> work.block(PATIENCE))),
        SEVERAL((locks, work) -> locks.withLocks(KEYS, held -> work)),
        SEVERAL_FLUX((locks, work) -> locks.withLocksMany(KEYS, held -> work)),
        SEVERAL_BLOCKING((locks, work) -> locks.withLocksCallable(KEYS, held -> work.block(PATIENCE))),
        FLIGHT((locks, work) -> locks.singleFlight("key", Mono.empty(), lock -> work));

        private final BiFunction<ReactiveRedisLocks, Mono<String>, Publisher<String>> call;

        Form(BiFunction<ReactiveRedisLocks, Mono<String>, Publisher<String>> call) {
            this.call = call;
        }
    }

    private final InMemoryLocks locks = new InMemoryLocks(LockOptions.defaults().noWait());

    @AfterEach
    void close() {
        locks.close().block(PATIENCE);
    }

    @ParameterizedTest
    @EnumSource
    void ownLockIsBusyOrUnavailable(Form form) {
        locks.makeBusy("key");
        assertThat(failureOf(form, Mono.just("done"))).matches(busy()).matches(unavailable().negate());

        locks.makeUnavailable();
        assertThat(failureOf(form, Mono.just("done"))).matches(unavailable()).matches(busy().negate());

        locks.reset();
        locks.close().block(PATIENCE);
        assertThat(failureOf(form, Mono.just("done"))).matches(unavailable());
    }

    @ParameterizedTest
    @EnumSource
    void lockInsideTheWorkIsNeitherEvenWithTheSameKey(Form form) {
        assertThat(failureOf(form, locks.withLock("key", lock -> Mono.just("done"))))
                .isInstanceOf(LockNotAcquiredException.class).matches(busy().negate());

        Throwable inner = new LockUnavailableException("key", "down", null, false);
        assertThat(failureOf(form, Mono.error(inner))).isSameAs(inner).matches(unavailable().negate());
    }

    @Test
    void fallbackInsideTheWorkAppliesToTheInnerCall() {
        locks.makeBusy("inner");
        Mono<String> inner = locks.withLock("inner", lock -> Mono.just("done")).onErrorReturn(busy(), "skipped");

        assertThat(locks.withLock("outer", lock -> inner).block(PATIENCE)).isEqualTo("skipped");
    }

    @Test
    void errorThatLeavesTheWorkWrappedIsKnownOnceUnwrapped() {
        Throwable inner = new LockNotAcquiredException("inner", 1, Duration.ZERO, null, null);

        assertThat(failureOf(Form.MONO, Mono.error(new CompletionException(inner))).getCause())
                .isSameAs(inner).matches(busy().negate());
    }

    @Test
    void sharedExceptionStartsNoFallbackOfACallerWhoseWorkHasBegun() {
        locks.makeBusy("inner");
        Mono<String> shared = locks.withLock("inner", lock -> Mono.just("done")).cache();
        assertThat(shared.onErrorReturn(busy(), "skipped").block(PATIENCE)).isEqualTo("skipped");

        for (Form form : Form.values()) {
            assertThat(failureOf(form, shared)).isInstanceOf(LockNotAcquiredException.class).matches(busy().negate());
        }
    }

    @Test
    void blockingWorkGetsTheLockOfEachKey() {
        assertThat(locks.withLocksCallable(List.of("b", "a"), held -> held.get("a").key() + held.get("b").key()
                + locks.holds().size()).block(PATIENCE)).isEqualTo("ab2");
        assertThat(locks.holds()).isEmpty();
    }

    private Throwable failureOf(Form form, Mono<String> work) {
        return Flux.from(form.call.apply(locks, work)).materialize().blockLast(PATIENCE).getThrowable();
    }
}
