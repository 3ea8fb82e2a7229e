package io.redislock.reactor.cancelling;

import io.lettuce.core.ClientOptions;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.ProcessUsage;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.Rounds;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Hooks;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * A million calls that end at random moments, a thousand at a time, over a connection that is slow and breaks: nothing
 * is left of them, neither in Redis nor here.
 */
@Tag("thorough")
class CancelStormTest {

    private static final int CALLS = Rounds.of(1_000_000);
    private static final int FIRST = Rounds.of(50_000);
    private static final int AT_ONCE = 1_000;
    private static final int HOT_KEYS = 8;
    private static final long LONGEST_NANOS = Duration.ofMillis(100).toNanos();
    private static final LockOptions OPTIONS = LocksFixture.PATIENT.retry(5, Duration.ofMillis(1));

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private final List<Throwable> dropped = new CopyOnWriteArrayList<>();
    private final AtomicInteger worked = new AtomicInteger();
    private final AtomicInteger ended = new AtomicInteger();

    @BeforeEach
    void watch() {
        Hooks.onErrorDropped(dropped::add);
    }

    @AfterEach
    void asItWas() {
        Hooks.resetOnErrorDropped();
    }

    @Test
    @Timeout(3600)
    void nothingIsLeftOfAMillionCalls() {
        FaultProxy proxy = FaultProxy.to(FIXTURE.server());
        ReactiveRedisLocks locks = FIXTURE.locks(FIXTURE.client(proxy.uri(), ClientOptions.create()),
                builder -> builder);
        Disposable faults = Flux.interval(Duration.ofMillis(250)).subscribe(tick -> {
            proxy.delayRequests(Duration.ofMillis(ThreadLocalRandom.current().nextInt(3)));
            proxy.delayReplies(Duration.ofMillis(ThreadLocalRandom.current().nextInt(3)));
            if (tick % 4 == 0) {
                proxy.cutOnNextReply(1);
            }
        });
        storm(locks, FIRST); // what is made once stays, such as a thread for each of the first connections
        long heap = ProcessUsage.usedHeap();
        int threads = threads();

        storm(locks, CALLS);
        faults.dispose();
        proxy.reset();
        LocksFixture.awaitAnswer(locks, "none");

        assertThat(ended).hasValue(CALLS + FIRST);
        assertThat(worked).hasValueGreaterThan(CALLS / 1_000);
        Await.until("no key is left", () -> FIXTURE.redis().dbsize() == 0);
        Await.until("nothing is held or waited for",
                () -> locks.inUse().held().isEmpty() && locks.inUse().waiting().isEmpty());
        assertThat(dropped).as("dropped errors").isEmpty();
        Await.until("there are as many threads as before", () -> threads() <= threads);
        Await.until("the heap is as before, up to 8 MB", () -> heapInASecond() < heap + (8 << 20));
    }

    /** Measuring stops all threads. Without a break in between, the background work that holds memory could not end. */
    private static long heapInASecond() {
        Mono.delay(Duration.ofSeconds(1)).block();
        return ProcessUsage.usedHeap();
    }

    /** After each call Redis answers once more: else a busy machine would only pile up what the calls leave behind. */
    private void storm(ReactiveRedisLocks locks, int calls) {
        Flux.range(0, calls)
                .flatMap(call -> locks.withLock(call % 4 == 0 ? "hot:" + call / 4 % HOT_KEYS : "own:" + call, OPTIONS,
                                lock -> Mono.fromSupplier(worked::incrementAndGet))
                        .onErrorResume(away -> Mono.never()) // else all calls would fail in one outage
                        .takeUntilOther(Mono.delay(Duration.ofNanos(
                                ThreadLocalRandom.current().nextLong(LONGEST_NANOS))))
                        .then(locks.query("none").retry())
                        .then(Mono.fromRunnable(ended::incrementAndGet)), AT_ONCE)
                .blockLast();
    }

    /** Without Lettuce's fixed pools and the library's one thread of each name, which may start at any first use. */
    private static int threads() {
        List<String> names = Thread.getAllStackTraces().keySet().stream().map(Thread::getName).toList();
        return names.size() - (int) names.stream()
                .filter(name -> name.matches("lettuce-.*|redislock-[a-z]+(-expiry)?")).distinct().count();
    }
}
