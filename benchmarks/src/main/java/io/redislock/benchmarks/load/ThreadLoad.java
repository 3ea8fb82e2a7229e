package io.redislock.benchmarks.load;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.IntFunction;
import java.util.stream.IntStream;

/** Threads that repeat one blocking step for a while. */
public final class ThreadLoad {

    private ThreadLoad() {
    }

    /** Returns the steps per second, counted once all threads have started. Throws if a step has failed. */
    public static double perSecond(int threads, double seconds, IntFunction<Runnable> stepOfThread) {
        AtomicBoolean running = new AtomicBoolean(true);
        LongAdder done = new LongAdder();
        List<CompletableFuture<Void>> ends = IntStream.range(0, threads).mapToObj(stepOfThread)
                .map(step -> CompletableFuture.runAsync(() -> {
                    while (running.get()) {
                        step.run();
                        done.increment();
                    }
                }, task -> new Thread(task).start())).toList();
        long start = System.nanoTime();
        long before = done.sum();
        Load.sleep(seconds);
        double rate = (done.sum() - before) / ((System.nanoTime() - start) / 1e9);
        running.set(false);
        ends.forEach(CompletableFuture::join);
        return rate;
    }
}
