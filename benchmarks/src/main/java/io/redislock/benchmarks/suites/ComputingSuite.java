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
import java.util.function.IntFunction;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Callers on their own keys whose work needs a processor, beside Redisson and the same work without a lock. */
final class ComputingSuite implements Suite {

    private static final int CALLERS = 16;
    private static final List<LockLibrary> LIBRARIES =
            List.of(LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.REDISSON, LockLibrary.REDISSON_DEFAULT);
    private static final List<Workload> WORKLOADS = List.of(new Workload("0.2 ms in the work", 200_000, 0),
            new Workload("2 ms in the work", 2_000_000, 0), new Workload("2 ms after the result", 0, 2_000_000));

    private record Workload(String label, long nanosInside, long nanosAfter) {

        Map<String, List<Double>> measure(OpenClients clients, double turn) {
            Mono<Boolean> work = Mono.fromSupplier(() -> compute(nanosInside));
            Map<String, IntFunction<Mono<Boolean>>> calls = new LinkedHashMap<>();
            calls.put("unlocked", caller -> work.subscribeOn(Schedulers.parallel()));
            LIBRARIES.forEach(library -> calls.put(library.label(),
                    caller -> clients.of(library).withLock(library.key("computing:" + caller), work)));
            return Rounds.interleaved(List.copyOf(calls.keySet()), Bench.ROUNDS, name -> Load.repeating(CALLERS, turn,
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
        return 120;
    }

    @Override
    public void run(Bench bench) {
        double turn = bench.turnSeconds((WORKLOADS.size() + 2) * (LIBRARIES.size() + 1));
        try (OpenClients clients = bench.open(LIBRARIES)) {
            new Workload("warm-up", 0, 0).measure(clients, turn);
            WORKLOADS.get(0).measure(clients, turn);
            for (Workload workload : WORKLOADS) {
                Setting setting = Setting.inFlight(CALLERS).circumstance(workload.label);
                workload.measure(clients, turn).forEach((library, turns) -> bench.results()
                        .add(new Row(name(), "calls", library, setting, Samples.median(turns), "calls/s", null, null)));
            }
        }
    }
}
