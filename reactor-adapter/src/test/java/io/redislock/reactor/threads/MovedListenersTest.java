package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

/** Once an event loop's budget is spent, listeners move too, and callers take turns. No result may overtake them. */
class MovedListenersTest {

    private static final int CALLS = 12;

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private final Set<String> ended = ConcurrentHashMap.newKeySet();
    private final AtomicInteger movedListeners = new AtomicInteger();
    private final ReactiveRedisLocks locks = FIXTURE.locks(builder -> builder.listener(new LockListener() {
        @Override
        public void released(String name, String key, Duration heldFor) {
            recordSlowly(key);
        }

        @Override
        public void notAcquired(String name, String key, Duration waited, long attempts) {
            recordSlowly(key);
        }
    }));

    @Test
    void afterWork() {
        assertListenersComeFirst(key -> locks.withLock(key, Mono::just));
    }

    @Test
    void afterARelease() {
        assertListenersComeFirst(key -> locks.acquire(key).flatMap(RedisLock::release));
    }

    @Test
    void afterABusyAttempt() {
        assertListenersComeFirst(key -> {
            FIXTURE.put(key, "another owner", Duration.ofMinutes(1));
            return locks.acquire(key, LockOptions.defaults().waitAtMost(Duration.ZERO));
        });
    }

    private void assertListenersComeFirst(Function<String, Mono<?>> call) {
        AtomicBoolean overtaken = new AtomicBoolean();

        Await.until("listeners have moved", () -> {
            Mono.when(Stream.generate(FIXTURE::freshKey).limit(CALLS)
                    .map(key -> call.apply(key).then(Mono.fromRunnable(() ->
                            overtaken.compareAndSet(false, !ended.contains(key)))))
                    .toList()).block(Await.PATIENCE);
            return movedListeners.get() >= CALLS;
        });

        assertThat(overtaken).isFalse();
    }

    /** Two of these use up the budget. */
    private void recordSlowly(String key) {
        long end = System.nanoTime() + Duration.ofMillis(26).toNanos();
        long left;
        do {
            left = end - System.nanoTime();
        } while (left > 0);
        if (Thread.currentThread().getName().startsWith("redislock-overflow")) {
            movedListeners.incrementAndGet();
        }
        ended.add(key);
    }
}
