package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.Release;
import io.redislock.benchmarks.load.ContenderProcess;
import io.redislock.benchmarks.load.Contenders;
import io.redislock.benchmarks.load.Job;
import io.redislock.benchmarks.load.MixedLoad;
import io.redislock.benchmarks.load.MixedLoad.Turn;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** What a job does to the latency of requests in the same process. Each library has its own JVM. */
record MixedSuite(List<Case> cases) implements Suite {

    private static final int SECONDS_PER_CASE = 36;
    private static final int CALLS_OF_NEW_JVM = 600;
    private static final String HEAP = "512m";
    /** With reduced threads, Redisson's commands time out beside 64 handlers that block. */
    private static final List<LockLibrary> LIBRARIES =
            List.of(LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.REDISSON_DEFAULT);

    /** @param cold whether each turn has a new JVM */
    record Case(String label, Job job, boolean cold, int busyProcesses) {

        /** A cold turn is longer, because one page can take seconds. */
        int timeShares() {
            return cold ? 3 : 1;
        }
    }

    private record Service(String label, LockLibrary library, String classPath) {

        ContenderProcess start(Bench bench) {
            return ContenderProcess.start(bench.uri(), HEAP, classPath);
        }

        void warmUp(ContenderProcess process, double seconds) {
            process.order("call " + library + " 64 false " + seconds);
            process.answer("rate");
            process.order("count " + library + " " + library.key("mixed") + " 4 " + seconds + " " + System.nanoTime());
            process.answer("counted");
            runBeside(process, Job.PAGES_64, seconds);
        }

        Turn runBeside(ContenderProcess process, Job job, double seconds) {
            process.order("mix " + library + " " + job + " " + seconds);
            return Turn.parse(process.answer("mixed"));
        }

        Turn runInNewJvm(Bench bench, Case cold, double seconds) {
            try (ContenderProcess process = start(bench);
                    Contenders neighbors = Contenders.start(cold.busyProcesses, bench.uri(), HEAP)) {
                process.order("request " + library + " " + CALLS_OF_NEW_JVM);
                process.answer("requested");
                neighbors.all(neighbor -> neighbor.order("spin"), neighbor -> neighbor.answer("spinning"));
                return runBeside(process, cold.job, seconds);
            }
        }
    }

    MixedSuite() {
        this(Stream.concat(
                Stream.of(Job.values()).filter(job -> job != Job.SLOW_PAGES_256)
                        .map(job -> new Case(job.label(), job, false, 0)),
                Stream.of(new Case("cold-2ms", Job.PAGES_256, true, 0),
                        new Case("cold-5ms", Job.SLOW_PAGES_256, true, 0),
                        new Case("busy-2ms", Job.PAGES_256, true, 4),
                        new Case("busy-5ms", Job.SLOW_PAGES_256, true, 4))).toList());
    }

    @Override
    public String name() {
        return "mixed";
    }

    @Override
    public String description() {
        return "requests beside a batch job or handlers that block: latency, failures, threads and the job's rate";
    }

    @Override
    public int usualSeconds() {
        return SECONDS_PER_CASE * timeShares();
    }

    private int timeShares() {
        return cases.stream().mapToInt(Case::timeShares).sum();
    }

    @Override
    public Suite only(String part) {
        return new MixedSuite(Parts.named(part, cases,
                each -> Stream.of(each.label, each.label.split("-")[0], each.cold ? "new" : "warm")));
    }

    @Override
    public void run(Bench bench) {
        List<Service> services = new ArrayList<>();
        for (LockLibrary library : LIBRARIES) {
            services.add(new Service(library.label(), library, System.getProperty("java.class.path")));
        }
        Release release = bench.release();
        if (release != null) {
            services.add(new Service(release.label(), LockLibrary.REACTIVE_REDIS_LOCK, release.classPath()));
        }
        double share = bench.turnSeconds(timeShares() * services.size());
        Map<Service, ContenderProcess> warm = new HashMap<>();
        try {
            for (Case each : cases) {
                double turn = share * each.timeShares();
                Rounds.interleaved(services, Bench.ROUNDS, service -> {
                    if (each.cold) {
                        return service.runInNewJvm(bench, each, turn);
                    }
                    ContenderProcess process = warm.get(service);
                    if (process == null) {
                        process = service.start(bench);
                        warm.put(service, process);
                        service.warmUp(process, 2 * turn);
                    }
                    return service.runBeside(process, each.job, turn);
                }).forEach((service, turns) -> report(bench.results(), service, each, turns));
            }
        } finally {
            warm.values().forEach(ContenderProcess::close);
        }
    }

    private void report(Results results, Service service, Case measured, List<Turn> turns) {
        String label = measured.label;
        reportRequests(results, service, label + ", own keys", turns.stream().map(Turn::ownKeys).toList());
        reportRequests(results, service, label + ", shared key", turns.stream().map(Turn::sharedKey).toList());
        results.add(row("peak threads", service, label,
                Samples.median(turns.stream().map(turn -> (double) turn.peakThreads()).toList()), "threads"));
        if (measured.job != Job.NOTHING) {
            results.add(row("job", service, label,
                    Samples.median(turns.stream().map(Turn::itemsPerSecond).toList()), "items/s"));
            results.add(row("failures", service, label + ", job",
                    turns.stream().mapToDouble(Turn::failedItems).sum(), "items"));
        }
    }

    private void reportRequests(Results results, Service service, String setting, List<List<Double>> turns) {
        List<Double> medians = turns.stream().map(Samples::median).toList();
        List<Double> millis = turns.stream().flatMap(List::stream).toList();
        results.add(row("p50", service, setting, Samples.median(medians), "ms"));
        results.add(row("worst p50", service, setting, Collections.max(medians), "ms"));
        results.add(row("p99", service, setting, Samples.percentile(millis, 99), "ms"));
        results.add(row("failures", service, setting,
                (double) millis.stream().filter(each -> each >= MixedLoad.FAILED_MILLIS).count(), "requests"));
    }

    private Row row(String measure, Service service, String setting, double value, String unit) {
        return new Row(name(), measure, service.label, Setting.only(setting), value, unit, null, null);
    }
}
