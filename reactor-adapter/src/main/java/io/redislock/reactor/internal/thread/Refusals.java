package io.redislock.reactor.internal.thread;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import reactor.core.scheduler.Schedulers;

/**
 * Delivers the outcome of a call that ends as busy or unavailable while it is being subscribed to. A caller that
 * retries at once would never give its thread back. So on a {@link SharedThread}, every 64th refusal in a <i>row</i> is
 * postponed, and its caller goes on in the library's pool. Any other thread keeps all its refusals, because a fallback
 * may need its transaction or thread-locals.
 *
 * <p>A row ends when the thread is given back. The threads of Reactor's schedulers cannot tell when that is, so their
 * row ends with a gap, or with a call that is not refused.
 *
 * <p>Unless another caller's refusal is waiting, a row first gets a <i>slice</i> of time in two places. In the pool, a
 * batch would otherwise spend most of its time in postponements. On Reactor's threads, a burst of separate calls would
 * be taken for a loop.
 *
 * <p>A retry by recursion signals each refusal inside the last one. That leaves any thread before its stack overflows.
 */
public final class Refusals {

    static final int INTERVAL = 64;
    /** Beyond this length, refusals are postponed until {@link #MAX_WAITING} of them wait. */
    static final int LONG_ROW = 256 * INTERVAL;
    /** This is the default concurrency of {@code flatMap}, which pauses only when all its calls are waiting. */
    static final int MAX_WAITING = 256;
    /** It counts from the end of a signal, because a loop may log each refusal. */
    static final long GAP_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    static final long POOL_SLICE_NANOS = TimeUnit.MILLISECONDS.toNanos(5);
    static final long SCHEDULER_SLICE_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /** A default stack holds between 100 and 200 levels of {@code withLock}. */
    static final int MAX_DEPTH = 32;

    private static final int LENGTH = 0;
    private static final int SLICE_START_NANOS = 1;
    private static final int LAST_SIGNAL_NANOS = 2;
    private static final int ENDS_WITH_GAP = 3;
    private static final int DEPTH = 4;

    /** The value is an array, so that an application's thread does not keep the library's class loader. */
    private final ThreadLocal<long[]> rows = ThreadLocal.withInitial(() -> new long[5]);
    private final Consumer<Runnable> postponement;
    private final LongSupplier nanoTime;
    private final AtomicInteger waiting = new AtomicInteger();

    /** @param postponement ends in {@link InlineOrOffloadExecutor#runAfterCallerHasReturned} */
    public Refusals(Consumer<Runnable> postponement, LongSupplier nanoTime) {
        this.postponement = postponement;
        this.nanoTime = nanoTime;
    }

    public void deliver(Runnable signal) {
        long[] row = rows.get();
        try {
            if (++row[DEPTH] > MAX_DEPTH) {
                postpone(signal);
            } else if (SharedThread.isCurrent()) {
                deliverInRow(row, signal);
            } else {
                signal.run();
            }
        } finally {
            row[DEPTH]--;
        }
    }

    private void deliverInRow(long[] row, Runnable signal) {
        beginRowIfNew(row);
        row[LENGTH]++;
        if (mustPostpone(row)) {
            row[SLICE_START_NANOS] = nanoTime.getAsLong();
            postpone(signal);
        } else {
            signal.run();
        }
        if (row[ENDS_WITH_GAP] != 0) {
            row[LAST_SIGNAL_NANOS] = nanoTime.getAsLong();
        }
    }

    private void postpone(Runnable signal) {
        waiting.incrementAndGet();
        postponement.accept(() -> {
            waiting.decrementAndGet();
            signal.run();
        });
    }

    /** Call this when {@code subscribe} returns before its call has ended. */
    public void onCallPending() {
        if (Schedulers.isInNonBlockingThread()) {
            long[] row = rows.get();
            if (row[ENDS_WITH_GAP] != 0) {
                row[LENGTH] = 0;
            }
        }
    }

    private void beginRowIfNew(long[] row) {
        if (row[LENGTH] == 0) {
            begin(row, 0);
        } else if (row[ENDS_WITH_GAP] != 0 && nanoTime.getAsLong() - row[LAST_SIGNAL_NANOS] >= GAP_NANOS) {
            // A loop has gaps too when it waits for a processor, so a gap renews only a part of the slice.
            begin(row, Math.max(0, row[LAST_SIGNAL_NANOS] - row[SLICE_START_NANOS] - GAP_NANOS));
        }
    }

    private void begin(long[] row, long usedOfSliceNanos) {
        long now = nanoTime.getAsLong();
        row[LENGTH] = 0;
        row[SLICE_START_NANOS] = now - usedOfSliceNanos;
        row[LAST_SIGNAL_NANOS] = now;
        row[ENDS_WITH_GAP] = SharedThread.tryRunWhenGivenBack(() -> row[LENGTH] = 0) ? 0 : 1;
    }

    private boolean mustPostpone(long[] row) {
        return row[LENGTH] % INTERVAL == 0 && !isInSlice(row) || row[LENGTH] > LONG_ROW && waiting.get() < MAX_WAITING;
    }

    private boolean isInSlice(long[] row) {
        long slice = row[ENDS_WITH_GAP] != 0 ? SCHEDULER_SLICE_NANOS : OffloadedTask.isRunning() ? POOL_SLICE_NANOS : 0;
        return waiting.get() == 0 && nanoTime.getAsLong() - row[SLICE_START_NANOS] < slice;
    }
}
