package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.Release;
import io.redislock.benchmarks.load.ContenderProcess;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** Calls without work in this version and in a release. Each has a JVM of its own, and they take turns. */
final class BesideRelease {

    /** Two JVMs with the same code can differ by more than two versions do. */
    private static final int PAIRS = 3;
    private static final int ROUNDS = 12;
    private static final String HEAP = "1g";

    /** A load, with the order that makes a process run it. The order lacks its last word, the seconds. */
    record Workload(Setting setting, String order, double warmUpSeconds) {

        static Workload withLock(Setting setting, int callers, boolean hot) {
            return new Workload(setting, "call " + LockLibrary.REACTIVE_REDIS_LOCK + " " + callers + " " + hot, 3);
        }

        static Workload blocking(Setting setting, int threads, int keys) {
            return new Workload(setting, "block " + LockLibrary.REACTIVE_REDIS_LOCK + " " + threads + " " + keys, 3);
        }

        static Workload annotated(Setting setting, int callers) {
            return new Workload(setting, "annotated " + LockLibrary.REACTIVE_REDIS_LOCK + " " + callers, 20);
        }

        static Workload transactional(Setting setting, int callers) {
            return new Workload(setting, "transactional " + LockLibrary.REACTIVE_REDIS_LOCK + " " + callers, 8);
        }

        static Workload requests(Setting setting, String route, int connections, String ending) {
            return new Workload(setting,
                    String.join(" ", "get", LockLibrary.REDISSON.name(), route, "" + connections, ending), 40);
        }
    }

    private record Round(double ours, double released) {
    }

    private BesideRelease() {
    }

    static void measure(String suite, Bench bench, Release release, List<Workload> workloads) {
        double turn = bench.seconds() / (2.0 * workloads.size() * PAIRS * (ROUNDS + 1));
        Map<Workload, List<Round>> measured = new LinkedHashMap<>();
        for (int pair = 0; pair < PAIRS; pair++) {
            try (ContenderProcess ours = ContenderProcess.start(bench.uri(), HEAP);
                    ContenderProcess released = ContenderProcess.start(bench.uri(), HEAP, release.classPath())) {
                workloads.forEach(workload -> List.of(ours, released)
                        .forEach(process -> perSecond(process, workload, workload.warmUpSeconds)));
                workloads.forEach(workload -> measured.computeIfAbsent(workload, first -> new ArrayList<>())
                        .addAll(rounds(ours, released, workload, turn)));
            }
        }
        measured.forEach((workload, rounds) -> {
            LockLibrary library = LockLibrary.REACTIVE_REDIS_LOCK;
            bench.results().add(Row.of(suite, "calls", library, workload.setting,
                    Samples.median(rounds.stream().map(Round::ours).toList()), "calls/s"));
            bench.results().add(Row.of(suite, "relative calls", library, workload.setting,
                    Samples.median(rounds.stream().map(round -> round.ours / round.released).toList()),
                    "of " + release.label()));
        });
    }

    private static List<Round> rounds(ContenderProcess ours, ContenderProcess released, Workload workload,
            double turn) {
        List<List<Double>> rates = List.copyOf(Rounds
                .interleaved(List.of(ours, released), ROUNDS, process -> perSecond(process, workload, turn)).values());
        return IntStream.range(0, ROUNDS)
                .mapToObj(round -> new Round(rates.get(0).get(round), rates.get(1).get(round))).toList();
    }

    private static double perSecond(ContenderProcess process, Workload workload, double seconds) {
        process.order(workload.order + " " + seconds);
        return Double.parseDouble(process.answer("rate")[0]);
    }
}
