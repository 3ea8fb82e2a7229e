package io.redislock.benchmarks.load;

import io.redislock.benchmarks.clients.LockClient;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** One turn of requests that arrive at a fixed rate, while a job uses the same client. */
public final class MixedLoad {

    /** The default wait for a lock. A request that fails in any way gets this latency. */
    public static final long FAILED_MILLIS = 10_000;

    /** This does not divide the blocking time, so that the requests meet every phase of a job. */
    private static final long ARRIVAL_GAP_NANOS = Duration.ofMillis(23).toNanos();
    private static final double HEAD_START_SHARE = 0.25;

    /** The latencies are in milliseconds, from when each request was due. */
    public record Turn(double itemsPerSecond, long failedItems, int peakThreads, List<Double> ownKeys,
            List<Double> sharedKey) {

        public static Turn parse(String[] words) {
            return new Turn(Double.parseDouble(words[0]), Long.parseLong(words[1]), Integer.parseInt(words[2]),
                    split(words[3]), split(words[4]));
        }

        String format() {
            return itemsPerSecond + " " + failedItems + " " + peakThreads + " " + join(ownKeys) + " " + join(sharedKey);
        }

        private static List<Double> split(String word) {
            return Stream.of(word.split(",")).map(Double::valueOf).toList();
        }

        private static String join(List<Double> values) {
            return values.stream().map(String::valueOf).collect(Collectors.joining(","));
        }
    }

    private final LockClient locks;
    private final CounterLoad counter;
    private final String prefix = "benchmark:mixed:" + UUID.randomUUID() + ":";
    private final LongAdder items = new LongAdder();
    private final LongAdder failedItems = new LongAdder();
    private volatile boolean running = true;

    MixedLoad(LockClient locks, CounterLoad counter) {
        this.locks = locks;
        this.counter = counter;
    }

    void requestOneByOne(int requests) {
        for (int request = 0; request < requests; request++) {
            requestAt(System.nanoTime(), "own:" + request).join();
        }
        counter.reset(prefix);
    }

    Turn runBeside(Job job, double seconds) {
        ThreadMXBean threads = ManagementFactory.getThreadMXBean();
        threads.resetPeakThreadCount();
        CompletableFuture<Void> ended = itemsOf(job).then().toFuture();
        Load.sleep(seconds * HEAD_START_SHARE);
        List<CompletableFuture<Double>> own = new ArrayList<>();
        List<CompletableFuture<Double>> shared = new ArrayList<>();
        long itemsBefore = items.sum();
        long start = System.nanoTime();
        for (long due = start; due - start < seconds * (1 - HEAD_START_SHARE) * 1e9; due += 2 * ARRIVAL_GAP_NANOS) {
            own.add(requestAt(due, "own:" + own.size()));
            shared.add(requestAt(due + ARRIVAL_GAP_NANOS, "shared"));
        }
        double rate = (items.sum() - itemsBefore) * 1e9 / (System.nanoTime() - start);
        running = false;
        Mono.fromFuture(ended).block(Duration.ofMinutes(1));
        Turn turn = new Turn(rate, failedItems.sum(), threads.getPeakThreadCount(),
                own.stream().map(CompletableFuture::join).toList(),
                shared.stream().map(CompletableFuture::join).toList());
        counter.reset(prefix);
        return turn;
    }

    private Flux<?> itemsOf(Job job) {
        if (job == Job.NOTHING) {
            return Flux.empty();
        }
        Mono<Boolean> work = Mono.fromSupplier(() -> {
            if (running) {
                job.work.run();
                items.increment();
            }
            return true;
        });
        return Flux.range(0, job.paged ? job.concurrency : Integer.MAX_VALUE).takeWhile(item -> running)
                .flatMap(item -> locks.withLock(prefix + item, work).doOnError(failure -> failedItems.increment())
                        .onErrorComplete(), job.concurrency)
                .repeat(() -> running);
    }

    private CompletableFuture<Double> requestAt(long dueNanos, String key) {
        while (dueNanos - System.nanoTime() > 0) {
            LockSupport.parkNanos(dueNanos - System.nanoTime());
        }
        return locks.withLock(prefix + key, counter.increment(prefix))
                .map(done -> (System.nanoTime() - dueNanos) / 1e6)
                .timeout(Duration.ofMillis(FAILED_MILLIS)).onErrorReturn((double) FAILED_MILLIS).toFuture();
    }
}
