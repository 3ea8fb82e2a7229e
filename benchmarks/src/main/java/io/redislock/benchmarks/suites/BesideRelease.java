package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.Release;
import io.redislock.benchmarks.load.ContenderProcess;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import java.util.List;
import java.util.Map;

/** {@code withLock} without work in this version and in a release. Each has a JVM of its own, and they take turns. */
final class BesideRelease {

    /** Versions differ by less than libraries do, so the median needs more turns. */
    private static final int ROUNDS = 15;
    private static final String HEAP = "1g";

    private record Workload(Setting setting, int callers, boolean hot) {
    }

    private static final List<Workload> WORKLOADS = List.of(new Workload(Setting.inFlight(64), 64, false),
            new Workload(Setting.inFlight(1), 1, false), new Workload(Setting.waiters(64).keys(1), 64, true));

    private BesideRelease() {
    }

    static void measure(String suite, Bench bench, Release release) {
        double turn = bench.seconds() / (2.0 * WORKLOADS.size() * ROUNDS);
        try (ContenderProcess ours = ContenderProcess.start(bench.uri(), HEAP);
                ContenderProcess released = ContenderProcess.start(bench.uri(), HEAP, release.classPath())) {
            List<ContenderProcess> both = List.of(ours, released);
            for (Workload workload : WORKLOADS) {
                both.forEach(process -> perSecond(process, workload, 5 * turn)); // for the JVM's compiler
                Map<ContenderProcess, List<Double>> rates =
                        Rounds.interleaved(both, ROUNDS, process -> perSecond(process, workload, turn));
                double rate = Samples.median(rates.getOrDefault(ours, List.of()));
                double before = Samples.median(rates.getOrDefault(released, List.of()));
                LockLibrary library = LockLibrary.REACTIVE_REDIS_LOCK;
                bench.results().add(Row.of(suite, "calls", library, workload.setting, rate, "calls/s"));
                bench.results().add(Row.of(suite, "relative calls", library, workload.setting, rate / before,
                        "of " + release.label()));
            }
        }
    }

    private static double perSecond(ContenderProcess process, Workload workload, double seconds) {
        process.order("call " + LockLibrary.REACTIVE_REDIS_LOCK + " " + workload.callers + " " + workload.hot + " "
                + seconds);
        return Double.parseDouble(process.answer("rate")[0]);
    }
}
