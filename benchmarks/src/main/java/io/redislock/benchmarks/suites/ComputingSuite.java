package io.redislock.benchmarks.suites;

import static io.redislock.benchmarks.load.Computation.compute;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.Load;
import io.redislock.benchmarks.load.OpenClients;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Callers on their own keys whose work needs a processor, beside Redisson and the same work without a lock. */
final class ComputingSuite implements Suite {

    private static final int CALLERS = 16;
    private static final List<LockLibrary> LIBRARIES =
            List.of(LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.REDISSON, LockLibrary.REDISSON_DEFAULT);
    private static final List<Workload> WORKLOADS = List.of(computing("0.02", 20_000), computing("0.05", 50_000),
            computing("0.1", 100_000), computing("0.2", 200_000), computing("2", 2_000_000),
            new Workload("2 ms after the result", CALLERS, () -> true, 2_000_000),
            parking("0.02", 20_000), parking("0.06", 60_000), parking("0.12", 120_000));

    private static Workload computing(String millis, long nanos) {
        return new Workload(millis + " ms in the work", CALLERS, () -> compute(nanos), 0);
    }

    /** With {@code -XX:ActiveProcessorCount}, parking stands in for the processors that the machine lacks. */
    private static Workload parking(String millis, long nanos) {
        return new Workload(millis + " ms of parking", 4 * CALLERS, () -> {
            LockSupport.parkNanos(nanos);
            return true;
        }, 0);
    }

    private record Workload(String label, int callers, Supplier<Boolean> inside, long nanosAfter) {

        Map<String, List<Double>> measure(OpenClients clients, double turn) {
            Mono<Boolean> work = Mono.fromSupplier(inside);
            Mono<Boolean> moved = work.subscribeOn(Schedulers.parallel());
            Map<String, IntFunction<Mono<Boolean>>> calls = new LinkedHashMap<>();
            calls.put("unlocked", caller -> moved);
            calls.put("work on parallel()",
                    caller -> clients.of(LockLibrary.REACTIVE_REDIS_LOCK).withLock("parallel:" + caller, moved));
            LIBRARIES.forEach(library -> calls.put(library.label(),
                    caller -> clients.of(library).withLock(library.key("computing:" + caller), work)));
            return Rounds.interleaved(List.copyOf(calls.keySet()), Bench.ROUNDS, name -> Load.repeating(callers, turn,
                    caller -> Objects.requireNonNull(calls.get(name)).apply(caller).map(done -> compute(nanosAfter))));
        }
    }

    @Override
    public String name() {
        return "computing";
    }

    @Override
    public String description() {
        return "work that computes, on " + CALLERS + " keys, beside Redisson and no lock: calls per second";
    }

    @Override
    public int usualSeconds() {
        return 300;
    }

    @Override
    public void run(Bench bench) {
        double turn = bench.turnSeconds((WORKLOADS.size() + 2) * (LIBRARIES.size() + 2));
        try (OpenClients clients = bench.open(LIBRARIES)) {
            computing("0", 0).measure(clients, turn);
            WORKLOADS.get(0).measure(clients, turn);
            for (Workload workload : WORKLOADS) {
                Setting setting = Setting.inFlight(workload.callers).circumstance(workload.label);
                workload.measure(clients, turn).forEach((library, turns) -> bench.results()
                        .add(new Row(name(), "calls", library, setting, Samples.median(turns), "calls/s", null, null)));
            }
        }
    }
}
