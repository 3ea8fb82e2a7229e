package io.redislock.reactor.blocking;

import static io.redislock.reactor.support.LocksFixture.PATIENT;
import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatNullPointerException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.RedisLockException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.MicrometerLockListener;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.Exceptions;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

/** The results, errors and options of {@link BlockingLocks}, and its part in a shutdown. */
class BlockingLocksTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onTheSharedServer();

    private final BlockingLocks blocking = BlockingLocks.of(REDIS.locks());
    private final String key = REDIS.freshKey();
    private final String other = REDIS.freshKey();
    private final Semaphore gate = new Semaphore(0);

    @Test
    void workRunsOnTheCallingThreadAndItsResultFollowsTheRelease() {
        Thread ranOn = blocking.withLock(key, lock -> {
            assertThat(REDIS.redis().get(key)).isEqualTo(lock.value());
            return Thread.currentThread();
        });
        String none = blocking.withLock(other, lock -> null);

        assertThat(ranOn).isSameAs(Thread.currentThread());
        assertThat(none).isNull();
        assertThat(REDIS.redis().exists(key, other)).isZero();
    }

    @Test
    void severalKeysAreHeldTogether() {
        long held = blocking.withLocks(List.of(key, other), all -> {
            assertThat(all).containsOnlyKeys(key, other);
            return REDIS.redis().exists(key, other);
        });

        assertThat(held).isEqualTo(2);
        assertThat(REDIS.redis().exists(key, other)).isZero();
    }

    static List<Throwable> failures() {
        return List.of(new IOException(), new InterruptedException(), new Throwable(), new OutOfMemoryError(),
                Exceptions.propagate(new IOException()));
    }

    @ParameterizedTest
    @MethodSource("failures")
    void callThrowsTheVeryExceptionOfTheWork(Throwable failure) {
        assertThatThrownBy(() -> blocking.runWithLock(key, lock -> {
            throw failure;
        })).isSameAs(failure).hasNoSuppressedExceptions();

        assertThat(REDIS.exists(key)).isFalse();
    }

    @Test
    void busyLockShowsTheCallerAndIsToldFromANestedOne() {
        REDIS.put(key, "theirs", Duration.ofMinutes(10));
        Runnable call = () -> blocking.runWithLock(key, PATIENT.noWait(), lock -> gate.release());

        assertThatThrownBy(call::run).matches(RedisLockException.busy())
                .hasStackTraceContaining("busyLockShowsTheCaller");
        assertThatThrownBy(() -> blocking.runWithLock(other, lock -> call.run()))
                .isInstanceOf(LockNotAcquiredException.class).matches(RedisLockException.busy().negate());
        assertThat(gate.availablePermits()).isZero();
    }

    @Test
    void reentrantCallsOfBothFormsJoinTheLease() {
        LockOptions again = PATIENT.reentrant().noWait();

        blocking.runWithLock(key, outer -> {
            String joined = REDIS.locks().withLockCallable(key, again,
                    middle -> blocking.withLock(key, again, inner -> blocking.withLock(key, again, RedisLock::value)))
                    .block(PATIENCE);
            assertThat(joined).isEqualTo(outer.value()).isEqualTo(REDIS.redis().get(key));
        });

        assertThat(REDIS.exists(key)).isFalse();
    }

    @Test
    void minimumHoldKeepsTheKey() {
        blocking.runWithLock(key, PATIENT.holdAtLeast(Duration.ofMinutes(5)), lock -> { });

        assertThat(REDIS.redis().ttl(key)).isBetween(1L, 300L);
    }

    @Test
    void leaseIsRenewedUntilTheMaximumHold() {
        VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
        try {
            BlockingLocks inMemory = BlockingLocks.of(new InMemoryLocks());

            assertThatThrownBy(() -> inMemory.runWithLock(key, lock -> {
                time.advanceTimeBy(Duration.ofMinutes(59));
                assertThat(lock.isAcquired()).isTrue();
                time.advanceTimeBy(Duration.ofMinutes(2));
            })).isInstanceOf(LockLostException.class).hasMessageContaining("MAX_HOLD_REACHED");
        } finally {
            VirtualTimeScheduler.reset();
        }
    }

    @Test
    void metersCountTheCall() {
        SimpleMeterRegistry meters = new SimpleMeterRegistry();
        SimpleMeterRegistry control = new SimpleMeterRegistry();

        BlockingLocks.of(measuredIn(meters)).withLock(key, lock -> "done");
        measuredIn(control).withLockCallable(key, lock -> "done").block(PATIENCE);

        assertThat(counts(meters)).containsValue(1L).isEqualTo(counts(control));
    }

    @Test
    void threadsOfTwoInstancesKeepACounterExact() {
        List<BlockingLocks> instances = List.of(blocking, BlockingLocks.of(REDIS.locks(builder -> builder)));
        REDIS.redis().set(other, "0");

        List<Caller<Boolean>> callers = IntStream.range(0, 8).mapToObj(thread -> new Caller<>(() -> {
            for (int call = 0; call < 25; call++) {
                instances.get(thread % 2).runWithLock(key, PATIENT.waitAtMost(PATIENCE), lock ->
                        REDIS.redis().set(other, String.valueOf(Long.parseLong(REDIS.redis().get(other)) + 1)));
            }
            return true;
        })).toList();

        assertThat(callers).extracting(Caller::failure).containsOnlyNulls();
        assertThat(REDIS.redis().get(other)).isEqualTo("200");
    }

    @Test
    void drainAwaitsTheWorkAndAdmitsOnlyItsCalls() {
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder.drainTimeout(Duration.ofHours(1)));
        BlockingLocks draining = BlockingLocks.of(locks);
        Caller<String> caller = new Caller<>(() -> draining.withLock(key, lock -> {
            gate.acquire();
            return draining.withLocks(List.of(other, REDIS.freshKey()), inner -> "done");
        }));
        Await.until("the work runs", gate::hasQueuedThreads);

        CompletableFuture<Void> closed = locks.close().toFuture();

        assertThatThrownBy(() -> draining.withLock(other, lock -> "late")).matches(RedisLockException.unavailable());
        assertThat(closed).isNotDone();
        gate.release();
        assertThat(caller.result).succeedsWithin(PATIENCE).isEqualTo("done");
        assertThat(closed).succeedsWithin(PATIENCE);
    }

    @Test
    void closingWithoutADrainTimeoutInterruptsFinishingWorkWithAWarning() {
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder.closeTimeout(PATIENCE));
        try (LoggedLines log = new LoggedLines()) {
            assertThatThrownBy(() -> BlockingLocks.of(locks).runWithLock(key, PATIENT.finishOnCancel(), lock -> {
                locks.close().subscribe();
                gate.acquire();
            })).isInstanceOf(LockLostException.class).hasMessageContaining("CLOSED");

            assertThat(log.naming(key)).anyMatch(line -> line.contains("drainTimeout"));
        }
        Await.until("the key is released", () -> !REDIS.exists(key));
    }

    @Test
    void decoratorThatGivesNoHeldLockFailsTheCall() {
        assertThatIllegalStateException().isThrownBy(() ->
                Decorated.with(REDIS.locks(), lock -> Mono.empty()).runWithLock(key, lock -> gate.release()));
        assertThatIllegalStateException().isThrownBy(() ->
                Decorated.with(REDIS.locks(), lock -> lock.delayUntil(RedisLock::release))
                        .runWithLock(key, lock -> gate.release()));

        assertThat(gate.availablePermits()).isZero();
    }

    @Test
    void missingArgumentIsNamed() {
        assertThatNullPointerException().isThrownBy(() -> BlockingLocks.of(null)).withMessage("locks");
        assertThatNullPointerException().isThrownBy(() -> blocking.runWithLock(key, null)).withMessage("work");
        assertThatNullPointerException().isThrownBy(() -> blocking.withLock(key, null, lock -> 1))
                .withMessage("options");
    }

    private static ReactiveRedisLocks measuredIn(SimpleMeterRegistry meters) {
        return REDIS.locks(builder -> builder.listener(new MicrometerLockListener(meters)));
    }

    private static Map<Meter.Id, Long> counts(SimpleMeterRegistry meters) {
        return meters.getMeters().stream().filter(Timer.class::isInstance)
                .collect(Collectors.toMap(Meter::getId, timer -> ((Timer) timer).count()));
    }
}
