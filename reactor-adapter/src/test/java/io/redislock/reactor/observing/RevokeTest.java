package io.redislock.reactor.observing;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.LocalHold;
import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.MicrometerLockListener;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** A revoked lock is lost to its holder at once, and goes to the next one only when that is safe. */
class RevokeTest {

    private static final Duration LEASE = LockOptions.defaults().expiry();
    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final List<String> BOTH = List.of("a", "b");
    private static final LockOptions REENTRANT = LockOptions.defaults().reentrant();

    private final SimpleMeterRegistry registry = new SimpleMeterRegistry();
    private final VirtualLocks virtual = new VirtualLocks(new MicrometerLockListener(registry));
    private final ReactiveRedisLocks locks = virtual.locks;
    private final AtomicInteger running = new AtomicInteger();
    private final ReactiveRedisLocks threaded = virtual.locksOn(Schedulers.fromExecutor(this::onNewThread));
    private final CompletableFuture<Void> begun = new CompletableFuture<>();
    private final CompletableFuture<Void> end = new CompletableFuture<>();

    /** A thread that set a timer while the next test installs its virtual time would leave that test real timers. */
    @AfterEach
    void close() {
        end.complete(null);
        Await.until("the threads have ended", () -> running.get() == 0);
        virtual.close();
    }

    @Test
    void plainPublisherIsCancelledAndItsLeaseExpires() {
        AtomicBoolean cancelled = new AtomicBoolean();
        CompletableFuture<?> call = locks.withLock("k", locks.defaults().finishOnCancel(),
                lock -> Mono.never().doOnCancel(() -> cancelled.set(true))).toFuture();
        CompletableFuture<RedisLock> next = locks.acquire("k", locks.defaults().waitAtMost(LEASE.plus(LEASE)))
                .toFuture();

        assertThat(locks.revoke("k").block()).isTrue();

        assertLost(call);
        assertThat(cancelled).isTrue();
        virtual.pass(LEASE.minus(SECOND));
        assertThat(next).isNotDone();
        virtual.pass(SECOND.multipliedBy(5));
        assertThat(next).isCompletedWithValueMatching(RedisLock::isAcquired);
    }

    @Test
    void maximumHoldIsNotReportedAsARevocation() {
        CompletableFuture<?> call = locks.withLock("k", locks.defaults().autoRenew(LEASE.plus(LEASE)),
                lock -> Mono.never()).toFuture();

        virtual.pass(LEASE.multipliedBy(3));

        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().havingCause()
                .withMessageContaining("MAX_HOLD_REACHED").withMessageNotContaining("revoked");
    }

    @Test
    void handleIsLostAndCanNeitherExtendNorFreeTheKey() {
        RedisLock lock = locks.acquire("k", locks.defaults().aroundWork()).block();

        locks.revoke("k").block();

        assertThat(lock.lost().block()).isEqualTo(LockLoss.MAX_HOLD_REACHED);
        assertThat(lock.state()).isEqualTo(LockState.LOST);
        assertThat(lock.extend(LEASE).block()).isFalse();
        assertThat(lock.release().block()).isFalse();
        assertThat(virtual.store.value("k")).isPresent();
        virtual.pass(LEASE);
        assertThat(virtual.store.value("k")).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"outer", "inner"})
    void functionKeepsTheLeaseBeyondItsExpiryUntilItReturns(String key) {
        CompletableFuture<?> call = threaded.withLock("outer", outer -> function("inner", locks.defaults())).toFuture();
        begun.join();
        assertThat(threaded.holds()).extracting(LocalHold::waitsFor).containsOnly(LocalHold.Stage.WORK);

        threaded.revoke(key).block();
        assertThat(threaded.revoke(key).block()).as("again").isTrue();

        virtual.pass(LEASE.multipliedBy(3));
        assertThat(virtual.store.value(key)).isPresent();
        assertThat(threaded.holds()).filteredOn(LocalHold::revoked).extracting(LocalHold::waitsFor)
                .containsExactly(LocalHold.Stage.CANCELLED_FUNCTION);
        assertThat(oldestHold()).isEqualTo(90);
        end.complete(null);
        assertLost(call);
        Await.until("both are released", () -> virtual.store.value(key).isEmpty() && threaded.holds().isEmpty());
        assertThat(oldestHold()).isZero();
        assertThat(registry.get("redislock.hold").tag("outcome", "lost").timer().count()).isOne();
    }

    @Test
    void onlyTheHoldersInThisInstanceAreRevoked() {
        LockOptions permit = locks.defaults().permits(3);
        RedisLock elsewhere = virtual.locksWith(locks.defaults()).acquire("k", permit).block();
        assertThat(locks.revoke("k").block()).isFalse();
        List<RedisLock> here = locks.acquire("k", permit).repeat(1).collectList().block();

        assertThat(locks.revoke("k").block()).isTrue();

        assertThat(here).hasSize(2).noneMatch(RedisLock::isAcquired);
        assertThat(elsewhere.isAcquired()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "b"})
    void allKeysOfAPlainPublisherExpire(String key) {
        CompletableFuture<?> call = locks.withLocks(BOTH, locks.defaults().finishOnCancel(), held -> Mono.never())
                .toFuture();

        locks.revoke(key).block();

        assertLost(call);
        virtual.pass(LEASE.minus(SECOND));
        assertThat(BOTH).allMatch(this::isStored);
        virtual.pass(SECOND);
        assertThat(BOTH).noneMatch(this::isStored);
    }

    @Test
    void allKeysAreReleasedOnceTheirFunctionHasReturned() {
        CompletableFuture<?> call = threaded.withLocks(BOTH, held -> function("a", REENTRANT)).toFuture();
        begun.join();

        threaded.revoke("b").block();

        assertLost(call);
        virtual.pass(LEASE.multipliedBy(3));
        assertThat(BOTH).allMatch(this::isStored);
        end.complete(null);
        Await.until("both are released", () -> BOTH.stream().noneMatch(this::isStored));
    }

    @Test
    void keyThatIsRevokedBeforeTheWorkBeginsFailsTheCall() {
        RedisLock other = locks.acquire("b").block();
        CompletableFuture<String> call = locks.withLocks(BOTH, held -> Mono.just("done")).toFuture();

        assertThat(locks.revoke("a").block()).isTrue();

        assertLost(call);
        other.release().block();
        virtual.pass(SECOND);
        assertThat(BOTH).noneMatch(this::isStored);
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "b"})
    void plainPublisherThatBlocksIsNoLongerRenewed(String key) {
        CompletableFuture<?> call = threaded.withLocks(BOTH, held -> Mono.fromSupplier(() -> {
            begun.complete(null);
            return end.join();
        })).toFuture();
        begun.join();

        threaded.revoke(key).block();

        assertLost(call);
        virtual.pass(LEASE.minus(SECOND));
        assertThat(BOTH).allMatch(this::isStored);
        virtual.pass(SECOND);
        assertThat(BOTH).noneMatch(this::isStored);
        end.complete(null);
    }

    @Test
    void plainCallThatHasJoinedKeepsTheKeyAfterTheFunctionHasReturned() {
        threaded.withLock("k", outer -> Mono.when(threaded.withLock("k", REENTRANT, inner -> Mono.never()),
                function("other", locks.defaults()))).onErrorComplete().subscribe();
        begun.join();

        threaded.revoke("k").block();
        end.complete(null);

        Await.until("the work has ended", () -> threaded.holds().isEmpty());
        assertThat(isStored("k")).isTrue();
        virtual.pass(LEASE);
        assertThat(isStored("k")).isFalse();
    }

    @Test
    void minimumHoldStillApplies() {
        locks.withLock("k", locks.defaults().holdAtLeast(LEASE.multipliedBy(4)), lock -> Mono.never())
                .onErrorComplete().subscribe();

        locks.revoke("k").block();

        virtual.pass(LEASE.multipliedBy(3));
        assertThat(isStored("k")).isTrue();
        virtual.pass(LEASE);
        assertThat(isStored("k")).isFalse();
    }

    @Test
    void revokedWorkEndsADrainAndItsKeyStays() {
        ReactiveRedisLocks draining = virtual.configured(builder -> builder.drainTimeout(Duration.ofHours(1)));
        CompletableFuture<?> call = draining.withLock("k", lock -> Mono.never()).toFuture();
        CompletableFuture<Void> closed = draining.close().toFuture();

        assertThat(draining.revoke("k").block()).isTrue();

        assertLost(call);
        assertThat(closed).isCompleted();
        assertThat(isStored("k")).isTrue();
    }

    /** Ignores interrupts, and returns when the test says so. */
    private Mono<Void> function(String key, LockOptions options) {
        return threaded.withLockCallable(key, options, lock -> {
            begun.complete(null);
            return end.join();
        });
    }

    private void onNewThread(Runnable task) {
        running.incrementAndGet();
        new Thread(() -> {
            try {
                task.run();
            } finally {
                running.decrementAndGet();
            }
        }).start();
    }

    private boolean isStored(String key) {
        return virtual.store.value(key).isPresent();
    }

    private double oldestHold() {
        return registry.get("redislock.hold.oldest").timeGauge().value(TimeUnit.SECONDS);
    }

    private static void assertLost(CompletableFuture<?> call) {
        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().havingCause()
                .withMessageEndingWith(": it was revoked")
                .isInstanceOfSatisfying(LockLostException.class, lost -> {
                    assertThat(lost.isRevoked()).isTrue();
                    assertThat(lost.reason()).isEqualTo(LockLoss.MAX_HOLD_REACHED);
                });
    }
}
