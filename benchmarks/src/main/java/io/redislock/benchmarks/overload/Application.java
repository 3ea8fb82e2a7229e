package io.redislock.benchmarks.overload;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.benchmarks.clients.LockClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.Load;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Scanner;
import java.util.function.Function;
import java.util.stream.DoubleStream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * The main class of the overloaded JVM. It prints a line for each result, and for each request to the
 * {@link OverloadRun}, which controls the servers from outside this heap.
 */
final class Application {

    static final String RESULT = "result";
    /** Answered with the {@code nanoTime} of the thaw. */
    static final String FREEZE = "freeze";
    static final String SLOW_DOWN = "slow down";
    static final String DONE = "done";
    static final int FROZEN_SECONDS = 5;

    private static final int BURST = 100_000;
    private static final int BYSTANDERS = 100;
    /** Enough to keep a slowed server busy, and too few to time out. */
    private static final int SATURATING_CALLERS = 1_024;
    private static final int PEAK_CALLERS = 256;

    private final Scanner answers = new Scanner(System.in, StandardCharsets.UTF_8);
    private final RenewedLocks locks;
    private final Traffic traffic;
    private final int seconds;

    private Application(RenewedLocks locks, int seconds) {
        this.locks = locks;
        this.traffic = new Traffic(locks);
        this.seconds = seconds;
    }

    /** Takes the scenario, the library, the seconds of load and the servers' URIs. */
    public static void main(String[] args) {
        ProcessHandle.current().parent().ifPresent(run -> run.onExit().thenRun(() -> System.exit(1)));
        try {
            Scenario scenario = Scenario.valueOf(args[0]);
            List<String> uris = List.of(args).subList(3, args.length);
            RenewedLocks locks = RenewedLocks.connect(LockLibrary.valueOf(args[1]), scenario, uris);
            new Application(locks, Integer.parseInt(args[2])).run(scenario, uris.get(0));
        } catch (RuntimeException | Error failure) {
            failure.printStackTrace();
            System.exit(1);
        }
    }

    @SuppressWarnings("ReturnValueIgnored") // hasNext is called only to block.
    private void run(Scenario scenario, String uri) {
        if (!scenario.isPipeline()) {
            closedLoop("warm-up:", this::call, 64, 5);
        }
        Holders bystanders = new Holders("bystander:", BYSTANDERS);
        bystanders.acquire(locks);
        switch (scenario) {
            case FROZEN, FROZEN_CLUSTER, FROZEN_REDLOCK -> freezeTwice();
            case FROZEN_COLD -> freeze("first", 20_000);
            case SLOWED -> slowed(uri);
            case BURST -> burst();
            case HELD_10000 -> held(10_000);
            case HELD_100000 -> held(100_000);
            case PIPELINE_10000, PIPELINE_CLUSTER, PIPELINE_REDLOCK -> bursts().pipeline(10_000);
            case PIPELINE_30000 -> bursts().pipeline(30_000);
            case HOT_KEY -> bursts().hotKey();
            case BOUNDED_QUEUE -> bursts().boundedQueue();
            case PERMITS_2000 -> bursts().permits(2_000);
            case PERMITS_20000 -> bursts().permits(20_000);
            case SURGE -> surge(uri);
        }
        result("bystanders lost", bystanders.release(), "of " + BYSTANDERS);
        System.out.println(DONE);
        answers.hasNext(); // stays connected while the keys are counted
    }

    private Bursts bursts() {
        return new Bursts(((RenewedLocks.Ours) locks).locks());
    }

    private void freezeTwice() {
        double peak = DoubleStream.generate(() -> rateOfOneTurn(locks)).limit(10).max().orElseThrow();
        int callsPerSecond = (int) Math.ceil(Surge.CALM_SHARE * peak);
        result("peak", peak, "successes/s");
        result("arrivals", callsPerSecond, "calls/s");
        // Calls from another thread take other paths, which the compiler has yet to see.
        traffic.arrive(callsPerSecond, seconds / 6.0);
        Await.within(Await.PATIENCE, () -> traffic.pending() == 0);
        freeze("first", callsPerSecond);
        freeze("second", callsPerSecond);
    }

    private void freeze(String ordinal, int callsPerSecond) {
        Traffic calls = new Traffic(locks);
        result("before, " + ordinal, calls.arrive(callsPerSecond, Math.min(3, seconds)), "successes/s");
        System.out.println(FREEZE);
        // Up to a whole lease after the thaw, so that a bystander whose renewals starve is lost.
        calls.arrive(callsPerSecond, FROZEN_SECONDS + Math.min(30, seconds));
        calls.reportRecovery(ordinal, answers.nextLong(), callsPerSecond);
    }

    private void slowed(String uri) {
        double plain;
        try (LockClient lettuce = LockLibrary.LETTUCE.open(RedisURI.create(uri))) {
            closedLoop("warm-up:", lettuce::cycle, 64, 1);
            System.out.println(SLOW_DOWN);
            answers.nextLine();
            plain = closedLoop("plain:", lettuce::cycle, SATURATING_CALLERS, Math.min(5, seconds));
        }
        double own = closedLoop("own:", this::call, SATURATING_CALLERS, Math.min(5, seconds));
        // A library that throttles itself must not lower its own target.
        double capacity = Math.max(plain, own);
        result("closed loop", own, "successes/s");
        result("capacity", capacity, "successes/s");
        double goodput = 0;
        for (int third = 1; third <= 3; third++) {
            goodput += traffic.arrive((int) (2 * capacity), seconds / 3.0) / 3;
            result("heap at " + third + "/3", liveHeap() / 1e6, "MB");
        }
        result("goodput", 100 * goodput / capacity, "% of capacity");
        outcomes();
    }

    /** Both limits get the same rates in the same JVM. The default comes last, as it may not recover. */
    private void surge(String uri) {
        RenewedLocks limited = new RenewedLocks.Ours(
                ReactiveRedisLocks.builder(RedisClient.create(uri)).maxPending(Surge.MAX_PENDING).build());
        double peak = 0;
        for (int round = 0; round < 5; round++) {
            for (RenewedLocks each : List.of(limited, locks)) {
                peak = Math.max(peak, rateOfOneTurn(each));
            }
        }
        result("peak", peak, "successes/s");
        Surge surge = new Surge(peak, seconds / 3.0);
        surge.measure("maxPending", limited);
        surge.measure("default", locks);
    }

    private double rateOfOneTurn(RenewedLocks measured) {
        return closedLoop("peak:", key -> measured.withLock(key, Mono.empty()), PEAK_CALLERS, seconds / 20.0);
    }

    private void burst() {
        long from = System.nanoTime();
        for (int i = 0; i < BURST; i++) {
            traffic.start(from);
        }
        outcomes();
        result("time", (System.nanoTime() - from) / 1e6, "ms");
    }

    private void held(int count) {
        Holders holders = new Holders("held:", count);
        long before = liveHeap();
        long from = System.nanoTime();
        holders.acquire(locks);
        result("acquire", (System.nanoTime() - from) / 1e3 / count, "µs/lock");
        Load.sleep(Math.min(15, seconds)); // past the first renewal
        result("heap", (double) (liveHeap() - before) / count, "bytes/lock");
        from = System.nanoTime();
        long failed = holders.release();
        result("release", (System.nanoTime() - from) / 1e3 / count, "µs/lock");
        result("failed", failed, "calls");
    }

    private void outcomes() {
        Await.within(Await.PATIENCE, () -> traffic.pending() == 0);
        traffic.outcomes().forEach((outcome, calls) -> result(outcome, calls, "calls"));
    }

    private Mono<Void> call(String key) {
        return locks.withLock(key, Mono.empty());
    }

    /** Successes per second of callers that wait for each answer. */
    private static double closedLoop(String prefix, Function<String, Mono<?>> call, int callers, double seconds) {
        long from = System.nanoTime();
        long successes = Flux.range(0, Integer.MAX_VALUE)
                .takeWhile(i -> System.nanoTime() - from < seconds * 1e9)
                .flatMap(i -> call.apply(prefix + i).thenReturn(i).onErrorComplete(), callers)
                .count().blockOptional().orElseThrow();
        return successes * 1e9 / (System.nanoTime() - from);
    }

    private static long liveHeap() {
        System.gc();
        return ManagementFactory.getMemoryPoolMXBeans().stream().map(MemoryPoolMXBean::getCollectionUsage)
                .mapToLong(afterCollection -> afterCollection == null ? 0 : afterCollection.getUsed()).sum();
    }

    static void result(String measure, double value, String unit) {
        System.out.writeBytes((String.join("\t", RESULT, measure, Double.toString(value), unit) + "\n")
                .getBytes(StandardCharsets.UTF_8));
    }
}
