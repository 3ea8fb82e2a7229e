package io.redislock.reactor.internal.thread;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Delivers the error of a call that fails while it is being subscribed to. A caller that retries at once would never
 * give its thread back, and that may be the event loop that running work or the reconnect needs. So once a thread has
 * had a <i>streak</i> of refusals, further ones are postponed. The first stay on the caller's thread, because a
 * fallback may need that thread's transaction, and a batch of fallbacks must not pause for each item.
 *
 * <p>Postponed errors must not pile up in a surge. So if many are waiting, or the process is overloaded, most go to
 * their callers directly, which also slows those down. One in {@value #SAMPLE_INTERVAL} is still postponed, and that
 * is enough to interrupt a loop.
 */
public final class Refusals {

    static final int STREAK = 32;
    /** This is the default concurrency of {@code flatMap}, which pauses only when all its calls are waiting. */
    static final int MAX_WAITING = 256;
    static final int SAMPLE_INTERVAL = 16;
    /** It is long, because a loop may log each refusal. */
    static final long GAP_THAT_ENDS_STREAK_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    private static final int LENGTH = 0;
    private static final int LAST_NANOS = 1;
    private static final int BLOCKED_CALLER = 2;

    /** The value is an array, so that an application's thread does not keep the library's class loader. */
    private final ThreadLocal<long[]> streaks = ThreadLocal.withInitial(() -> new long[3]);
    private final Consumer<Runnable> postponement;
    private final BooleanSupplier overloaded;
    private final LongSupplier nanoTime;
    private final AtomicInteger waiting = new AtomicInteger();
    private final AtomicInteger surplus = new AtomicInteger();

    /** @param postponement ends in {@link InlineOrOffloadExecutor#runAfterCallerHasReturned} */
    public Refusals(Consumer<Runnable> postponement, BooleanSupplier overloaded, LongSupplier nanoTime) {
        this.postponement = postponement;
        this.overloaded = overloaded;
        this.nanoTime = nanoTime;
    }

    /** @param blockedCaller finds the subscriber of {@code block()}, if the call has one. Each has its own streak. */
    public void deliver(Runnable signal, Supplier<@Nullable Object> blockedCaller) {
        if (!isInStreak(blockedCaller) || isCrowded() && surplus.incrementAndGet() % SAMPLE_INTERVAL != 0) {
            signal.run();
            return;
        }
        waiting.incrementAndGet();
        postponement.accept(() -> {
            waiting.decrementAndGet();
            signal.run();
        });
    }

    private boolean isCrowded() {
        return waiting.get() >= MAX_WAITING || overloaded.getAsBoolean();
    }

    private boolean isInStreak(Supplier<@Nullable Object> blockedCaller) {
        long now = nanoTime.getAsLong();
        long[] streak = streaks.get();
        // A thread that has sat out a postponement has had its break.
        long gapNanos = streak[LENGTH] > STREAK ? LibraryThreads.POSTPONEMENT.toNanos() : GAP_THAT_ENDS_STREAK_NANOS;
        if (now - streak[LAST_NANOS] >= gapNanos) {
            streak[LENGTH] = 0;
        }
        streak[LAST_NANOS] = now;
        Object caller = streak[LENGTH] < STREAK ? null : blockedCaller.get();
        if (caller != null && streak[BLOCKED_CALLER] != System.identityHashCode(caller)) {
            streak[BLOCKED_CALLER] = System.identityHashCode(caller);
            streak[LENGTH] = 0;
        }
        return ++streak[LENGTH] > STREAK;
    }
}
