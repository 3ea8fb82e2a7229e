package io.redislock.reactor.observing;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** What the meters show of locks on a real Redis that are lost: once, by their reason, and never as released too. */
class LossMetricsTest {

    private static final String NAME = "orders";
    private static final Duration MINUTE = Duration.ofSeconds(60);
    private static final LockOptions OPTIONS = LocksFixture.PATIENT.name(NAME).retry(0, MINUTE);
    /** Over soon, but not before it was acquired. */
    private static final LockOptions BRIEF = OPTIONS.expiry(Duration.ofSeconds(2));

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private final MeterReadings meters = new MeterReadings(NAME);
    private final ReactiveRedisLocks locks = FIXTURE.locks(builder -> builder
            .defaults(OPTIONS).listener(meters.listener()));
    private final String key = FIXTURE.freshKey();

    @AfterEach
    void everythingThatBeganHasEnded() {
        locks.close().block(Await.PATIENCE);
        meters.assertEverythingHasEnded();
    }

    @Test
    void keyThatWasDeletedIsLost() {
        isLostDuringTheWork(LockLoss.DELETED, () -> FIXTURE.redis().del(key));
    }

    @Test
    void keyThatWasTakenOverIsLost() {
        isLostDuringTheWork(LockLoss.TAKEN_OVER, () -> FIXTURE.put(key, "another", MINUTE));
    }

    private void isLostDuringTheWork(LockLoss reason, Runnable disturbance) {
        CompletableFuture<Object> working = locks.withLock(key, lock -> Mono.never()).toFuture();
        Await.until("it works", () -> meters.held() == 1);

        disturbance.run();

        isLost(Mono.fromFuture(working), reason);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void leaseThatRunsOutDuringTheWorkIsLostAsExpired() {
        isLost(locks.withLock(key, BRIEF.noRenewal(), lock -> Mono.never()), LockLoss.EXPIRED);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void leaseThatNobodyReleasesIsLostAsExpiredAndStaysSo() {
        RedisLock lock = locks.acquire(key, BRIEF).block(Await.PATIENCE);
        Await.until("it is lost", () -> meters.hold("lost") == 1);

        lock.release().block(Await.PATIENCE);

        assertLostOnce(LockLoss.EXPIRED);
    }

    @Test
    void renewedLeaseIsLostWhenItWasHeldForAsLongAsItMay() {
        isLost(locks.withLock(key, OPTIONS.autoRenew(Duration.ofMillis(200)), lock -> Mono.never()),
                LockLoss.MAX_HOLD_REACHED);
    }

    @Test
    void keyThatTheReleaseFindsGoneWasLost() {
        isLost(locks.withLock(key, lock -> FIXTURE.reactiveRedis().del(key)), LockLoss.DELETED);
    }

    @Test
    void closingLosesWhatIsHeldAndEndsWhatWaits() {
        FIXTURE.put(key, "another", MINUTE);
        CompletableFuture<RedisLock> waiting = locks.acquire(key, OPTIONS.retry(1, MINUTE)).toFuture();
        RedisLock lock = locks.acquire(FIXTURE.freshKey()).block(Await.PATIENCE);
        CompletableFuture<Object> working = locks.withLock(FIXTURE.freshKey(), held -> Mono.never()).toFuture();
        Await.until("one waits and two are held", () -> meters.waiting() == 1 && meters.held() == 2);

        locks.close().block(Await.PATIENCE);

        assertThat(meters.held()).isZero();
        assertThat(meters.waiting()).isZero();
        assertThat(meters.losses(LockLoss.CLOSED)).isEqualTo(2);
        assertThat(meters.acquire("unavailable")).isEqualTo(1);
        assertThat(waiting).failsWithin(Await.PATIENCE).withThrowableThat()
                .withCauseInstanceOf(LockUnavailableException.class);
        assertThat(working).failsWithin(Await.PATIENCE).withThrowableThat()
                .withCauseInstanceOf(LockLostException.class);
        assertThat(lock.isAcquired()).isFalse();
    }

    private void isLost(Mono<?> call, LockLoss reason) {
        assertThatThrownBy(() -> call.block(Await.PATIENCE)).isInstanceOfSatisfying(LockLostException.class,
                lost -> assertThat(lost.reason()).isEqualTo(reason));
        assertLostOnce(reason);
    }

    private void assertLostOnce(LockLoss reason) {
        Await.until("it is told", () -> meters.losses(reason) > 0 && meters.hold("lost") > 0);
        assertThat(meters.losses(reason)).isEqualTo(1);
        assertThat(meters.hold("lost")).isEqualTo(1);
        assertThat(meters.hold("released")).isZero();
        assertThat(meters.held()).isZero();
    }
}
