package io.redislock.benchmarks.suites;

import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

import com.sun.management.OperatingSystemMXBean;
import io.redislock.benchmarks.clients.LockClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.SpringIntegrationLockClient;
import io.redislock.benchmarks.load.CycleLoad;
import io.redislock.benchmarks.load.OpenClients;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.ServerCounters;
import io.redislock.benchmarks.results.Setting;

/** What a lock costs that nobody else wants. */
final class UncontendedSuite implements Suite {

    private static final List<Integer> LEVELS = List.of(1, 16, 64, 512);
    private static final List<LockLibrary> LIBRARIES = List.of(LockLibrary.values());
    private static final OperatingSystemMXBean SYSTEM =
            ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);

    /** Cycles per second, and the processor time that one took in the server's process and in this one. */
    private record Turn(double perSecond, double serverMicros, double clientMicros) {

        static Turn of(LockLibrary library, LockClient client, int inFlight, double seconds, ServerCounters server) {
            double serverBefore = server.processorSeconds();
            long clientBefore = SYSTEM.getProcessCpuTime();
            long start = System.nanoTime();
            double perSecond = CycleLoad.perSecond(library, client, inFlight, inFlight, seconds);
            double cycles = perSecond * (System.nanoTime() - start) / 1e9;
            return new Turn(perSecond, (server.processorSeconds() - serverBefore) * 1e6 / cycles,
                    (SYSTEM.getProcessCpuTime() - clientBefore) / 1e3 / cycles);
        }
    }

    @Override
    public String name() {
        return "uncontended";
    }

    @Override
    public String description() {
        return "acquire and release a free key: cycles per second, processor time and bytes for each";
    }

    @Override
    public int usualSeconds() {
        return 90;
    }

    @Override
    public void run(Bench bench) {
        double turn = bench.turnSeconds(LEVELS.size() * LIBRARIES.size());
        try (OpenClients clients = bench.open(LIBRARIES); ServerCounters server = new ServerCounters(bench.redis())) {
            clients.warmUp(bench.seconds());
            for (int inFlight : LEVELS) {
                Map<LockLibrary, List<Turn>> measured = Rounds.interleaved(takingPart(inFlight), Bench.ROUNDS,
                        library -> Turn.of(library, clients.of(library), inFlight, turn, server));
                measured.forEach((library, turns) -> addRows(bench.results(), library, inFlight, turns));
            }
        }
        for (int inFlight : List.of(1, 64)) {
            for (LockLibrary library : List.of(LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.LETTUCE)) {
                bench.results().add(Row.of(name(), "allocated", library, Setting.inFlight(inFlight),
                        CycleAllocation.measure(bench, library, inFlight), "bytes/cycle"));
            }
        }
    }

    private void addRows(Results results, LockLibrary library, int inFlight, List<Turn> turns) {
        Setting setting = Setting.inFlight(inFlight);
        results.add(Row.of(name(), "cycles", library, setting, median(turns, Turn::perSecond), "cycles/s"));
        if (inFlight == 64) {
            results.add(Row.of(
                    name(), "server time", library, setting, median(turns, Turn::serverMicros), "µs/cycle"));
            results.add(Row.of(
                    name(), "client time", library, setting, median(turns, Turn::clientMicros), "µs/cycle"));
        }
    }

    private static double median(List<Turn> turns, Function<Turn, Double> value) {
        return Samples.median(turns.stream().map(value).toList());
    }

    private static List<LockLibrary> takingPart(int inFlight) {
        List<LockLibrary> libraries = new ArrayList<>(LIBRARIES);
        if (inFlight > SpringIntegrationLockClient.MOST_AT_ONCE) {
            libraries.remove(LockLibrary.SPRING_INTEGRATION);
        }
        return libraries;
    }
}
