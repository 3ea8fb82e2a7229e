package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.BlockingClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.Release;
import io.redislock.benchmarks.load.OpenClients;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.load.ThreadLoad;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import java.util.List;

/** {@code BlockingLocks} beside Redisson's {@code RLock}, with a platform thread for each caller and without work. */
final class BlockingSuite implements Suite {

    private static final List<LockLibrary> LIBRARIES =
            List.of(LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.REDISSON, LockLibrary.REDISSON_DEFAULT);
    private static final List<Workload> WORKLOADS = List.of(new Workload(Setting.inFlight(64), 64, 64),
            new Workload(Setting.inFlight(1), 1, 1), new Workload(Setting.waiters(64).keys(1), 64, 1));

    private record Workload(Setting setting, int threads, int keys) {

        double perSecond(OpenClients clients, LockLibrary library, double seconds) {
            return ThreadLoad.perSecond((BlockingClient) clients.of(library), library, threads, keys, seconds);
        }
    }

    @Override
    public String name() {
        return "blocking";
    }

    @Override
    public String description() {
        return "BlockingLocks beside Redisson's RLock: cycles per second";
    }

    @Override
    public int usualSeconds() {
        return 135;
    }

    @Override
    public void run(Bench bench) {
        Release release = bench.release();
        if (release != null) {
            BesideRelease.measure(name(), bench, release, WORKLOADS.stream()
                    .map(each -> BesideRelease.Workload.blocking(each.setting, each.threads, each.keys)).toList());
            return;
        }
        double turn = bench.turnSeconds(WORKLOADS.size() * LIBRARIES.size()) / 2;
        try (OpenClients clients = bench.open(LIBRARIES)) {
            double warmUp = turn * (Bench.ROUNDS + 1);
            WORKLOADS.forEach(workload -> LIBRARIES.forEach(library -> workload.perSecond(clients, library, warmUp)));
            for (Workload workload : WORKLOADS) {
                Rounds.interleaved(LIBRARIES, Bench.ROUNDS, library -> workload.perSecond(clients, library, turn))
                        .forEach((library, turns) -> bench.results().add(Row.of(name(), "cycles", library,
                                workload.setting, Samples.median(turns), "cycles/s")));
            }
        }
    }
}
