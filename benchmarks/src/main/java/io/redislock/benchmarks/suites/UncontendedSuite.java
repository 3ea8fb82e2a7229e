package io.redislock.benchmarks.suites;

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
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.DoubleSupplier;
import java.util.function.Function;
import java.util.stream.Stream;
import reactor.core.publisher.Mono;

/** What a lock costs that nobody else wants. */
final class UncontendedSuite implements Suite {

    private static final List<Integer> LEVELS = List.of(1, 16, 64, 512);
    private static final List<LockLibrary> LIBRARIES = List.of(LockLibrary.values());
    private static final OperatingSystemMXBean SYSTEM =
            ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
    private static final Contestant WITH_LOCK = new Contestant(LockLibrary.REACTIVE_REDIS_LOCK, true);
    private static final Mono<Boolean> NO_WORK = Mono.just(true);

    private record Contestant(LockLibrary library, boolean withLock) {

        double perSecond(OpenClients clients, int inFlight, double seconds) {
            LockClient client = clients.of(library);
            return CycleLoad.perSecond(library.key("cycle:"),
                    withLock ? key -> client.withLock(key, NO_WORK) : client::cycle, inFlight, inFlight, seconds);
        }
    }

    /** Cycles per second, and the processor time that one took in the server's process and in this one. */
    private record Turn(double perSecond, double serverMicros, double clientMicros) {

        static Turn of(DoubleSupplier load, ServerCounters server) {
            double serverBefore = server.processorSeconds();
            long clientBefore = SYSTEM.getProcessCpuTime();
            long start = System.nanoTime();
            double perSecond = load.getAsDouble();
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
        double turn = bench.turnSeconds(LEVELS.stream().mapToInt(level -> takingPart(level).size()).sum());
        try (OpenClients clients = bench.open(LIBRARIES); ServerCounters server = new ServerCounters(bench.redis())) {
            clients.warmUp(bench.seconds());
            WITH_LOCK.perSecond(clients, 64, bench.seconds() / 30.0);
            for (int inFlight : LEVELS) {
                Map<Contestant, List<Turn>> measured = Rounds.interleaved(takingPart(inFlight), Bench.ROUNDS,
                        contestant -> Turn.of(() -> contestant.perSecond(clients, inFlight, turn), server));
                measured.forEach((contestant, turns) -> {
                    if (!contestant.withLock()) {
                        addRows(bench.results(), contestant.library(), inFlight, turns);
                    }
                });
                if (measured.containsKey(WITH_LOCK)) {
                    addWithLockRows(bench.results(), inFlight, measured);
                }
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

    /** The others have no {@code withLock}, so it is compared with their bare cycles, which are their best case. */
    private void addWithLockRows(Results results, int inFlight, Map<Contestant, List<Turn>> measured) {
        measured.forEach((contestant, turns) -> {
            if (contestant.withLock() || contestant.library() != WITH_LOCK.library()) {
                results.add(Row.of(name(), "withLock cycles", contestant.library(), Setting.inFlight(inFlight),
                        median(turns, Turn::perSecond), "cycles/s"));
            }
        });
    }

    private static double median(List<Turn> turns, Function<Turn, Double> value) {
        return Samples.median(turns.stream().map(value).toList());
    }

    private static List<Contestant> takingPart(int inFlight) {
        List<LockLibrary> libraries = new ArrayList<>(LIBRARIES);
        if (inFlight > SpringIntegrationLockClient.MOST_AT_ONCE) {
            libraries.remove(LockLibrary.SPRING_INTEGRATION);
        }
        return Stream.concat(libraries.stream().map(library -> new Contestant(library, false)),
                inFlight >= 64 ? Stream.of(WITH_LOCK) : Stream.empty()).toList();
    }
}
