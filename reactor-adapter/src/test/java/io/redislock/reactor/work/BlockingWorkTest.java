package io.redislock.reactor.work;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.test.StepVerifier;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** {@code withLockCallable} against each way in which it can end. */
class BlockingWorkTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onTheSharedServer();

    private final String key = REDIS.freshKey();
    private final Semaphore gate = new Semaphore(0);
    private final CompletableFuture<Boolean> interrupted = new CompletableFuture<>();
    private volatile RedisLock held;

    @AfterEach
    void open() {
        gate.release();
    }

    @Test
    void resultFollowsTheRelease() {
        assertRunsOnBoundedElastic(REDIS.locks());
        assertThat(REDIS.locks().withLockCallable(key, lock -> null).blockOptional()).isEmpty();
        assertThat(REDIS.exists(key)).isFalse();
    }

    @Test
    void configuredSchedulerIsUsedIfItMayBlock() {
        Scheduler own = Schedulers.newBoundedElastic(1, 10, "own");
        try {
            assertThat(threadOf(REDIS.locks(builder -> builder.scheduler(own)))).startsWith("own");
            assertRunsOnBoundedElastic(REDIS.locks(builder -> builder.scheduler(Schedulers.parallel())));
        } finally {
            own.dispose();
        }
    }

    @Test
    void checkedAndFatalErrorsFailTheCall() {
        StepVerifier.create(REDIS.locks().withLockCallable(key, lock -> {
            throw new IOException();
        })).verifyError(IOException.class);
        StepVerifier.create(REDIS.locks().withLockCallable(key, lock -> {
            throw new StackOverflowError();
        })).verifyError(StackOverflowError.class);

        assertThat(REDIS.exists(key)).isFalse();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void cancelLeavesTheLockHeldUntilTheFunctionReturns(boolean finishing) {
        LockOptions options = finishing ? LocksFixture.PATIENT.finishOnCancel() : LocksFixture.PATIENT;

        begun(REDIS.locks().withLockCallable(key, options, this::uninterruptible)).cancel(true);

        assertThat(threadOf(REDIS.locks())).as("other work does not queue behind it").isNotNull();
        assertReleasedOnlyAfterTheFunction();
        assertThat(interrupted).isCompletedWithValue(!finishing);
    }

    @Test
    void lossInterruptsAndIsTheErrorOfTheCall() {
        CompletableFuture<?> result = begun(REDIS.locks().withLockCallable(key, lock -> {
            gate.acquire();
            return null;
        }));

        REDIS.redis().del(key);

        assertThatThrownBy(result::get).hasCauseInstanceOf(LockLostException.class);
        Await.until("the function is interrupted", () -> !gate.hasQueuedThreads());
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void maximumHoldFailsTheCallAndKeepsTheKey() {
        LockOptions brief = LocksFixture.PATIENT.autoRenew(Duration.ofSeconds(2));
        CompletableFuture<?> result = begun(REDIS.locks().withLockCallable(key, brief, this::uninterruptible));

        assertThatThrownBy(result::get).hasCauseInstanceOf(LockLostException.class);
        assertReleasedOnlyAfterTheFunction();
    }

    @Test
    void closeWaitsForTheFunction() {
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder.closeTimeout(Duration.ofHours(1)));
        CompletableFuture<?> result = begun(locks.withLockCallable(key, this::uninterruptible));

        CompletableFuture<Void> closed = locks.close().toFuture();

        assertThatThrownBy(result::get).hasCauseInstanceOf(LockLostException.class);
        assertThat(closed).isNotDone();
        assertReleasedOnlyAfterTheFunction();
        assertThat(closed).succeedsWithin(Await.PATIENCE);
    }

    @Test
    void keyOfAFunctionThatOutlastsCloseIsLeftToExpire() {
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder.closeTimeout(Duration.ofMillis(100)));
        begun(locks.withLockCallable(key, this::uninterruptible));

        locks.close().block(Await.PATIENCE);

        assertThat(REDIS.exists(key)).isTrue();
    }

    @Test
    void drainingGrantsTheLocksThatTheFunctionNeeds() {
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder.drainTimeout(Duration.ofHours(1)));
        CompletableFuture<?> result = begun(locks.withLockCallable(key, lock -> {
            gate.acquire();
            return locks.withLock(REDIS.freshKey(), inner -> Mono.just("done")).block();
        }));

        locks.close().subscribe();
        gate.release();

        assertThat(result).succeedsWithin(Await.PATIENCE).isEqualTo("done");
    }

    private Object uninterruptible(RedisLock lock) {
        held = lock;
        gate.acquireUninterruptibly();
        return interrupted.complete(Thread.currentThread().isInterrupted());
    }

    private CompletableFuture<?> begun(Mono<?> call) {
        CompletableFuture<?> result = call.toFuture();
        Await.until("the function runs", gate::hasQueuedThreads);
        return result;
    }

    /** On a busy machine, a spare thread may come first now and then. */
    private void assertRunsOnBoundedElastic(ReactiveRedisLocks locks) {
        Await.until("boundedElastic runs it", () -> threadOf(locks).startsWith("boundedElastic"));
    }

    private void assertReleasedOnlyAfterTheFunction() {
        assertThat(REDIS.exists(key)).isTrue();
        assertThat(held.state()).isNotEqualTo(LockState.RELEASED);
        gate.release();
        Await.until("the key is released", () -> !REDIS.exists(key));
    }

    private static String threadOf(ReactiveRedisLocks locks) {
        return locks.withLockCallable(REDIS.freshKey(), lock -> Thread.currentThread().getName()).block(Await.PATIENCE);
    }
}
