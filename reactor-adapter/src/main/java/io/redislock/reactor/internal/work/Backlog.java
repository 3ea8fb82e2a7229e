package io.redislock.reactor.internal.work;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.time.RateLimit;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import reactor.core.scheduler.Scheduler;

/** What is known of the holders that wait for one scheduler: whether their queue moves, and when it was reported. */
final class Backlog {

    private static final Log LOG = Log.of(RedisLock.class);
    private static final Map<Scheduler, Backlog> ALL = new WeakHashMap<>();

    private final AtomicInteger starts = new AtomicInteger();
    private final RateLimit warnings = new RateLimit(Time.SYSTEM, Duration.ofSeconds(10), 1);

    private Backlog() {
    }

    static Backlog of(Scheduler scheduler) {
        synchronized (ALL) {
            return ALL.computeIfAbsent(scheduler, absent -> new Backlog());
        }
    }

    void started() {
        starts.incrementAndGet();
    }

    int starts() {
        return starts.get();
    }

    void warn(Scheduler scheduler, String key, Duration waited) {
        if (warnings.allows("backlog")) {
            LOG.warn("A call on the lock {} has waited {} ms for a thread, and keeps what it has acquired. {}",
                    WireText.shown(key), waited.toMillis(), remedy(scheduler));
        }
    }

    private static String remedy(Scheduler scheduler) {
        return scheduler instanceof SpareThreads
                ? "All spare threads (" + ThreadKind.LIMIT + " or more) are busy. Limit the number of concurrent "
                        + "withLockCallable calls, for example with the concurrency argument of flatMap"
                : "The configured scheduler " + scheduler + " is busy, and its tasks may be waiting for this very "
                        + "lock. Give it more threads, or configure none (Builder.scheduler, redislock.blocking-work) "
                        + "and use withLockCallable, which then falls back to spare threads";
    }
}
