package io.redislock.reactor.waiting;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** A thousand callers of one process who wait for one key cost Redis no more than one does. */
class IdleWaitersTest {

    private static final int WAITERS = 1_000;
    private static final Duration LONG = Duration.ofMinutes(10);
    private static final Duration DELAY = Duration.ofMillis(200);
    private static final LockOptions PATIENT = LocksFixture.PATIENT.retry(Long.MAX_VALUE, DELAY).maxRetryDelay(DELAY)
            .waitAtMost(LONG);
    /** In it the schedule of each waiter comes round several times. */
    private static final Duration LOOK = DELAY.multipliedBy(5);
    /** The first one's, and some more. Each for itself, they would send thousands. */
    private static final long MOST_ATTEMPTS = 100;

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private final AtomicInteger waiting = new AtomicInteger();
    private final ReactiveRedisLocks locks = FIXTURE.locks(builder -> builder.listener(new LockListener() {

        @Override
        public void waiting(String name, String key) {
            waiting.incrementAndGet();
        }

        @Override
        public void waitEnded(String name, String key) {
            waiting.decrementAndGet();
        }
    }));
    private final String key = FIXTURE.freshKey();
    private final Disposable.Composite waiters = Disposables.composite();

    @BeforeEach
    void foreignClientHoldsTheKey() {
        FIXTURE.loadScripts();
        FIXTURE.put(key, "foreign", LONG);
        FIXTURE.resetStats();
    }

    @AfterEach
    void nobodyWaitsAnyMore() {
        waiters.dispose();
        FIXTURE.redis().del(key);
    }

    @Test
    void thousandWaitersMakeHardlyMoreAttemptsThanOne() throws InterruptedException {
        allWait(waiter -> Mono.empty());
        FIXTURE.resetStats();

        TimeUnit.NANOSECONDS.sleep(LOOK.toNanos());

        assertThat(FIXTURE.attempts()).isLessThanOrEqualTo(MOST_ATTEMPTS);
    }

    @Test
    void thousandWaitersGetTheReleasedLockOnceEachInTheOrderInWhichTheyCame() throws InterruptedException {
        Queue<Integer> served = new ConcurrentLinkedQueue<>();
        CountDownLatch all = new CountDownLatch(WAITERS);
        AtomicInteger inside = new AtomicInteger();
        AtomicInteger overlaps = new AtomicInteger();
        allWait(waiter -> Mono.defer(() -> {
            if (inside.getAndIncrement() != 0) {
                overlaps.incrementAndGet();
            }
            served.add(waiter);
            return Mono.<Void>fromRunnable(inside::decrementAndGet).doOnTerminate(all::countDown);
        }));

        FIXTURE.redis().del(key);

        assertThat(all.await(Await.PATIENCE.toSeconds() * 4, TimeUnit.SECONDS)).as("all were served").isTrue();

        assertThat(served).containsExactlyElementsOf(IntStream.range(0, WAITERS).boxed().toList());
        assertThat(overlaps).hasValue(0);
        Await.until("the last release is done", () -> !FIXTURE.exists(key));
    }

    @Test
    @Tag("slow")
    void thousandCancelledWaitersLeaveNoKeyAndSendNothingMore() throws InterruptedException {
        allWait(waiter -> Mono.never());
        waiters.dispose();
        Await.until("nobody waits", () -> waiting.get() == 0);
        LocksFixture.settle(locks, FIXTURE.freshKey());
        FIXTURE.resetStats();
        FIXTURE.redis().del(key);
        // Any wake-up would be at once, any attempt of a schedule within its longest delay.
        TimeUnit.NANOSECONDS.sleep(DELAY.multipliedBy(2).toNanos());

        assertThat(FIXTURE.attempts()).as("attempts after the cancel").isZero();
        assertThat(FIXTURE.exists(key)).isFalse();
        Await.until("the keys of the queue have expired", () -> FIXTURE.redis().dbsize() == 0);
    }

    /** Lets all of them ask, in this order, and returns when the last one waits. */
    private void allWait(IntFunction<Mono<Void>> work) {
        for (int i = 0; i < WAITERS; i++) {
            int waiter = i;
            waiters.add(locks.withLock(key, PATIENT, lock -> work.apply(waiter)).subscribe());
        }
        Await.until("all wait", () -> waiting.get() == WAITERS);
    }
}
