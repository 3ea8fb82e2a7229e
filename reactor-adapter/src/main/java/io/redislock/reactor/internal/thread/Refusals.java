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
 * fallback may need that thread's transaction, and a batch of fallbacks must not pause for each item. If the thread is
 * known to be in a transaction, all stay there.
 *
 * <p>After a postponed error, its caller goes on in the library's pool. If no other is waiting, it gets a short
 * <i>slice</i> of time there without a further pause, so that a long batch spends little of its time pausing.
 *
 * <p>Postponed errors must not pile up in a surge. So if many are waiting, or the process is overloaded, most go to
 * their callers directly, which also slows those down. A sample is still postponed, which is enough to interrupt a
 * loop.
 */
public final class Refusals {

    static final int STREAK = 32;
    /** This is the default concurrency of {@code flatMap}, which pauses only when all its calls are waiting. */
    static final int MAX_WAITING = 256;
    static final int SAMPLE_INTERVAL = 16;
    static final int SAMPLE_INTERVAL_IN_OVERLOAD = 256;
    /** It is long, because a loop may log each refusal. */
    static final long GAP_THAT_ENDS_STREAK_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    static final long SLICE_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    private static final int LENGTH = 0;
    private static final int END_NANOS = 1;
    private static final int BLOCKED_CALLER = 2;
    private static final int UNTIL_SAMPLE = 3;
    private static final int SLICE_END_NANOS = 4;

    private static volatile BooleanSupplier threadIsInTransaction = () -> false;

    /** The value is an array, so that an application's thread does not keep the library's class loader. */
    private final ThreadLocal<long[]> streaks = ThreadLocal.withInitial(this::newStreak);
    private final Consumer<Runnable> postponement;
    private final BooleanSupplier overloaded;
    private final LongSupplier nanoTime;
    private final AtomicInteger waiting = new AtomicInteger();

    /** @param postponement ends in {@link InlineOrOffloadExecutor#runAfterCallerHasReturned} */
    public Refusals(Consumer<Runnable> postponement, BooleanSupplier overloaded, LongSupplier nanoTime) {
        this.postponement = postponement;
        this.overloaded = overloaded;
        this.nanoTime = nanoTime;
    }

    /** It is static, so that it also covers locks that the application has built itself. */
    public static void setTransactionCheck(BooleanSupplier ofCurrentThread) {
        threadIsInTransaction = ofCurrentThread;
    }

    /** @param blockedCaller finds the subscriber of {@code block()}, if the call has one. Each has its own streak. */
    public void deliver(Runnable signal, Supplier<@Nullable Object> blockedCaller) {
        long now = nanoTime.getAsLong();
        long[] streak = streakAt(now);
        if (++streak[LENGTH] <= STREAK || now - streak[SLICE_END_NANOS] < 0 || isLeftOutOfSample(streak)
                || threadIsInTransaction.getAsBoolean() || beginsOwnStreak(streak, blockedCaller.get())) {
            signal.run();
            return;
        }
        // A thread that sits out the postponement has had its break.
        streak[END_NANOS] = now + LibraryThreads.POSTPONEMENT.toNanos();
        waiting.incrementAndGet();
        postponement.accept(() -> {
            if (waiting.decrementAndGet() == 0) {
                streaks.get()[SLICE_END_NANOS] = nanoTime.getAsLong() + SLICE_NANOS;
            }
            signal.run();
        });
    }

    private long[] newStreak() {
        long[] streak = new long[5];
        streak[SLICE_END_NANOS] = nanoTime.getAsLong();
        return streak;
    }

    private long[] streakAt(long now) {
        long[] streak = streaks.get();
        if (now - streak[END_NANOS] >= 0) {
            streak[LENGTH] = 0;
            streak[UNTIL_SAMPLE] = 0;
        }
        streak[END_NANOS] = now + GAP_THAT_ENDS_STREAK_NANOS;
        return streak;
    }

    /** The load is read only once for each sample, because that takes a monitor that all calls need. */
    private boolean isLeftOutOfSample(long[] streak) {
        if (streak[UNTIL_SAMPLE] == 0) {
            streak[UNTIL_SAMPLE] = overloaded.getAsBoolean() ? SAMPLE_INTERVAL_IN_OVERLOAD
                    : waiting.get() >= MAX_WAITING ? SAMPLE_INTERVAL : 1;
        }
        return --streak[UNTIL_SAMPLE] > 0;
    }

    private static boolean beginsOwnStreak(long[] streak, @Nullable Object blockedCaller) {
        if (blockedCaller == null || streak[BLOCKED_CALLER] == System.identityHashCode(blockedCaller)) {
            return false;
        }
        streak[BLOCKED_CALLER] = System.identityHashCode(blockedCaller);
        streak[LENGTH] = 1;
        return true;
    }
}
