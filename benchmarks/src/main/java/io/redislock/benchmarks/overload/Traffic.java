package io.redislock.benchmarks.overload;

import io.redislock.LockUnavailableException;
import io.redislock.benchmarks.load.Load;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import reactor.core.publisher.Mono;

/** Calls that do not wait for each other, each on a key of its own, and their outcomes. */
final class Traffic {

    private static final long SECOND = Duration.ofSeconds(1).toNanos();
    private static final int TICKS_PER_SECOND = 10;
    private static final long TICK = SECOND / TICKS_PER_SECOND;
    /** Service is normal when this share of the calls succeeds within this time. */
    private static final double NORMAL_SHARE = 0.95;
    private static final long NORMAL_LATENCY = Duration.ofMillis(250).toNanos();

    final AtomicLong succeeded = new AtomicLong();
    final AtomicLong refused = new AtomicLong();
    final AtomicLong unsent = new AtomicLong();
    final AtomicLong failed = new AtomicLong();

    private final RenewedLocks locks;
    private final Map<Long, AtomicInteger> promptByTick = new ConcurrentHashMap<>();
    private final Set<Class<?>> shownFailures = ConcurrentHashMap.newKeySet();
    private long started;

    Traffic(RenewedLocks locks) {
        this.locks = locks;
    }

    /** Starts calls on a fixed schedule, and catches up after a delay. Returns the successes per second meanwhile. */
    double arrive(int perSecond, double seconds) {
        long before = succeeded.get();
        long from = System.nanoTime();
        for (long i = 0; i < perSecond * seconds; i++) {
            long due = from + i * SECOND / perSecond;
            while (due - System.nanoTime() > 0) {
                Load.sleep(0.001);
            }
            start(due);
        }
        return (double) (succeeded.get() - before) * SECOND / (System.nanoTime() - from);
    }

    /** Latency counts from the time the call was due, so a generator that falls behind hides nothing. */
    void start(long due) {
        locks.withLock("call:" + started++, Mono.empty()).subscribe(null, this::count, () -> {
            if (System.nanoTime() - due < NORMAL_LATENCY) {
                promptByTick.computeIfAbsent(due / TICK, tick -> new AtomicInteger()).incrementAndGet();
            }
            succeeded.incrementAndGet();
        });
    }

    private void count(Throwable failure) {
        if (failure instanceof LockUnavailableException && failure.toString().contains("too many calls are pending")) {
            refused.incrementAndGet();
            return;
        }
        if (failure instanceof LockUnavailableException && failure.toString().contains("too many earlier calls")) {
            unsent.incrementAndGet();
            return;
        }
        if (shownFailures.add(failure.getClass())) {
            System.err.println("First failure of its kind: " + failure);
        }
        failed.incrementAndGet();
    }

    /** How many calls have ended in each way, and how many have not ended. */
    Map<String, Long> outcomes() {
        Map<String, Long> calls = new LinkedHashMap<>();
        calls.put("succeeded", succeeded.get());
        calls.put("refused", refused.get());
        calls.put("unsent", unsent.get());
        calls.put("failed", failed.get());
        calls.put("unanswered", pending());
        return calls;
    }

    long pending() {
        return started - succeeded.get() - refused.get() - unsent.get() - failed.get();
    }

    /** Waits for the pending calls, and reports their outcomes and the time from this moment to normal service. */
    void reportRecovery(String label, long from, int perSecond) {
        Await.within(Await.PATIENCE, () -> pending() == 0);
        OptionalLong recovery = untilNormal(from, perSecond);
        Application.result("recovered, " + label, recovery.isPresent() ? 1 : 0, "of 1");
        recovery.ifPresent(nanos -> Application.result("recovery, " + label, nanos / 1e6, "ms"));
        outcomes().forEach((outcome, calls) -> Application.result(outcome + ", " + label, calls, "calls"));
    }

    /** Nanoseconds from this moment until the first second of normal service begins; empty if there was none. */
    private OptionalLong untilNormal(long from, int perSecond) {
        return LongStream.range(from / TICK + 1, System.nanoTime() / TICK)
                .filter(tick -> promptInSecondFrom(tick) >= NORMAL_SHARE * perSecond)
                .map(tick -> tick * TICK - from)
                .findFirst();
    }

    private int promptInSecondFrom(long first) {
        return LongStream.range(first, first + TICKS_PER_SECOND).mapToObj(promptByTick::get)
                .mapToInt(prompt -> prompt == null ? 0 : prompt.get()).sum();
    }
}
