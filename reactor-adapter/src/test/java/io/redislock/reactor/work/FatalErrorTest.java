package io.redislock.reactor.work;

import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

/**
 * Reactor throws what the JVM calls fatal, a missing class for instance, right through every operator. What one
 * caller's code throws that way must not leave the others waiting.
 */
class FatalErrorTest {

    private final VirtualLocks virtual = new VirtualLocks();
    private final List<Object> signals = new ArrayList<>();

    @AfterEach
    void realTime() {
        virtual.close();
    }

    /** In real time, because virtual time stops when one of its tasks throws. */
    @Test
    void errorOfOneExtensionsListenerDoesNotStopTheNextExtension() {
        FaultyLockStore store = new FaultyLockStore(LeaseClock.system());
        ReactiveRedisLocks locks =
                StoreLocks.on(store, LeaseClock.system(), LockOptions.defaults());
        VirtualTimeScheduler.reset();
        RedisLock lock = locks.acquire("key").block(Await.PATIENCE);
        store.latency(Duration.ofMillis(10));
        AtomicInteger thrown = new AtomicInteger();

        lock.extend(Duration.ofSeconds(30)).map(extended -> {
            thrown.incrementAndGet();
            return missingClass(extended);
        }).subscribe();
        Await.until("it has thrown", () -> thrown.get() == 1);

        assertThat(lock.extend(Duration.ofSeconds(30)).block(Await.PATIENCE)).isTrue();
        store.latency(Duration.ZERO);
        try {
            lock.extend(Duration.ofSeconds(30)).map(FatalErrorTest::missingClass).subscribe();
        } catch (NoClassDefFoundError thrownAtOnce) {
            // unless the thread of the extension before was still there to take this one over
        }
        assertThat(lock.extend(Duration.ofSeconds(30)).block(Await.PATIENCE)).isTrue();
        assertThat(lock.release().block(Await.PATIENCE)).isTrue();
    }

    @Test
    void errorOfAnExtensionThatIsGivenUpDoesNotStopTheRelease() {
        RedisLock lock = acquire("key");
        virtual.store.latency(Duration.ofMillis(10));
        lock.extend(Duration.ofHours(1)).map(FatalErrorTest::missingClass).subscribe();
        lock.extend(Duration.ofHours(1)).subscribe(signals::add);

        catchThrowable(lock.release()::subscribe);
        pass(Duration.ofSeconds(1));

        assertThat(signals).containsExactly(false);
        assertThat(virtual.store.value("key")).isEmpty();
    }

    @Test
    void errorOfTheWorksOwnListenerDoesNotKeepTheWorkRunning() {
        AtomicInteger cancelled = new AtomicInteger();
        virtual.locks.withLock("key", LockOptions.defaults().noRenewal(), lock -> {
            lock.lost().map(FatalErrorTest::missingClass).subscribe();
            return Mono.never().doOnCancel(cancelled::incrementAndGet);
        }).subscribe(signals::add, signals::add);

        pass(Duration.ofMinutes(1));

        assertThat(cancelled).hasValue(1);
        assertThat(signals).hasSize(1);
    }

    @Test
    void errorOfAWaiterDoesNotStopClosing() {
        virtual.store.put("key", "foreign", Duration.ofHours(1));
        virtual.locks.acquire("key", LockOptions.defaults().waitAtMost(Duration.ofMinutes(1)))
                .doOnError(FatalErrorTest::missingClass)
                .subscribe(lock -> { }, failure -> { });
        RedisLock held = acquire("held");

        virtual.locks.close().subscribe(closed -> { }, signals::add, () -> signals.add("closed"));
        pass(Duration.ofSeconds(10));

        assertThat(signals).containsExactly("closed");
        assertThat(held.isAcquired()).isFalse();
        assertThat(virtual.store.value("held")).isEmpty();
    }

    private RedisLock acquire(String key) {
        AtomicReference<RedisLock> acquired = new AtomicReference<>();
        virtual.locks.acquire(key, LockOptions.defaults()).subscribe(acquired::set);
        return acquired.get();
    }

    /** Time is moved by the thread that gets what its tasks throw. */
    private void pass(Duration duration) {
        try {
            virtual.pass(duration);
        } catch (NoClassDefFoundError thrown) {
            virtual.pass(duration);
        }
    }

    private static Object missingClass(Object any) {
        throw new NoClassDefFoundError("thrown on purpose");
    }
}
