package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.Contenders;
import io.redislock.benchmarks.load.CounterLoad;
import io.redislock.benchmarks.load.GrantLoad;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Setting;
import java.util.DoubleSummaryStatistics;
import java.util.List;

/** How fast several warm processes increment one counter under one lock. A lost update fails the run. */
final class CounterSuite implements Suite {

    private static final int PROCESSES = 4;
    private static final int CALLERS = 16;
    private static final List<LockLibrary> LIBRARIES = List.of(
            LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.REDISSON, LockLibrary.REDISSON_DEFAULT, LockLibrary.POLLING);

    @Override
    public String name() {
        return "counter";
    }

    @Override
    public String description() {
        return PROCESSES + " warm processes of " + CALLERS + " callers GET and SET under one lock: grants, worst wait";
    }

    @Override
    public int usualSeconds() {
        return 320;
    }

    @Override
    public void run(Bench bench) {
        double seconds = bench.turnSeconds(2 * LIBRARIES.size());
        try (Contenders contenders = Contenders.start(PROCESSES, bench.uri(), "256m");
                CounterLoad counter = new CounterLoad(bench.uri())) {
            for (LockLibrary library : LIBRARIES) {
                contenders.all(each -> each.order("open " + library), each -> each.answer("opened"));
            }
            // The first half only warms up: four JIT compilers share the processors with the load.
            Rounds.interleaved(LIBRARIES, 1, library -> turn(contenders, counter, library, 3 * seconds));
            Rounds.interleaved(LIBRARIES, Bench.ROUNDS, library -> turn(contenders, counter, library, seconds))
                    .forEach((library, turns) -> addRows(bench.results(), library, turns));
        }
    }

    private static GrantLoad turn(Contenders contenders, CounterLoad counter, LockLibrary library, double seconds) {
        String key = library.key("counter");
        counter.reset(key);
        long start = System.nanoTime() + 100_000_000;
        String order = "count " + library + " " + key + " " + CALLERS + " " + seconds + " " + start;
        List<CounterLoad.Turn> processes = contenders.all(each -> each.order(order), each -> {
            String[] said = each.answer("counted");
            return new CounterLoad.Turn(
                    new GrantLoad(Double.parseDouble(said[0]), Double.parseDouble(said[1])), Long.parseLong(said[2]));
        });
        return total(library, processes, counter.reset(key));
    }

    /** Adds up the processes, whose increments must all be in the counter. */
    static GrantLoad total(LockLibrary library, List<CounterLoad.Turn> processes, long counted) {
        long increments = processes.stream().mapToLong(CounterLoad.Turn::increments).sum();
        if (counted != increments) {
            throw new IllegalStateException(
                    "The counter of " + library.label() + " is " + counted + " after " + increments + " increments");
        }
        return new GrantLoad(processes.stream().mapToDouble(each -> each.load().perSecond()).sum(),
                processes.stream().mapToDouble(each -> each.load().worstWaitMillis()).max().orElseThrow());
    }

    private void addRows(Results results, LockLibrary library, List<GrantLoad> turns) {
        Setting setting = Setting.waiters(CALLERS);
        GrantLoad.addRows(results, name(), library, setting, turns);
        DoubleSummaryStatistics rates = turns.stream().mapToDouble(GrantLoad::perSecond).summaryStatistics();
        results.add(Row.of(name(), "slowest turn", library, setting, rates.getMin(), "grants/s"));
        results.add(Row.of(name(), "fastest turn", library, setting, rates.getMax(), "grants/s"));
    }
}
