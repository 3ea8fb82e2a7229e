package io.redislock.benchmarks.load;

import io.redislock.benchmarks.clients.BlockingClient;
import io.redislock.benchmarks.clients.LockLibrary;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.IntStream;

/** Threads that lock and unlock for a while. */
public final class ThreadLoad {

    private ThreadLoad() {
    }

    /** Returns the cycles per second, counted once all threads have started. Throws if a cycle has failed. */
    public static double perSecond(BlockingClient client, LockLibrary library, int threads, int keys, double seconds) {
        AtomicBoolean running = new AtomicBoolean(true);
        LongAdder done = new LongAdder();
        List<CompletableFuture<Void>> ends = IntStream.range(0, threads)
                .mapToObj(thread -> library.key("blocking:" + thread % keys))
                .map(key -> CompletableFuture.runAsync(() -> {
                    while (running.get()) {
                        client.lockAndUnlock(key);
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
