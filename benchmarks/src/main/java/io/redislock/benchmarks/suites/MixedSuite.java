package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.Release;
import io.redislock.benchmarks.load.ContenderProcess;
import io.redislock.benchmarks.load.Job;
import io.redislock.benchmarks.load.MixedLoad;
import io.redislock.benchmarks.load.MixedLoad.Turn;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** What a job does to the latency of requests in the same process. Each library has its own JVM. */
record MixedSuite(List<Job> jobs) implements Suite {

    private static final int SECONDS_PER_JOB = 36;
    private static final String HEAP = "512m";
    /** With reduced threads, Redisson's commands time out beside 64 handlers that block. */
    private static final List<LockLibrary> LIBRARIES =
            List.of(LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.REDISSON_DEFAULT);

    private record Service(String label, LockLibrary library, ContenderProcess process) {

        void warmUp(double seconds) {
            process.order("call " + library + " 64 false " + seconds);
            process.answer("rate");
            process.order("count " + library + " " + library.key("mixed") + " 4 " + seconds + " " + System.nanoTime());
            process.answer("counted");
            runBeside(Job.PAGES_64, seconds);
        }

        Turn runBeside(Job job, double seconds) {
            process.order("mix " + library + " " + job + " " + seconds);
            return Turn.parse(process.answer("mixed"));
        }
    }

    MixedSuite() {
        this(List.of(Job.values()));
    }

    @Override
    public String name() {
        return "mixed";
    }

    @Override
    public String description() {
        return "requests beside a batch job or handlers that block: latency, failures and the job's rate";
    }

    @Override
    public int usualSeconds() {
        return SECONDS_PER_JOB * jobs.size();
    }

    @Override
    public Suite only(String part) {
        return new MixedSuite(Parts.named(part, jobs, job -> Stream.of(job.label(), job.label().split("-")[0])));
    }

    @Override
    public void run(Bench bench) {
        List<Service> services = new ArrayList<>();
        try {
            for (LockLibrary library : LIBRARIES) {
                services.add(new Service(library.label(), library, ContenderProcess.start(bench.uri(), HEAP)));
            }
            Release release = bench.release();
            if (release != null) {
                services.add(new Service(release.label(), LockLibrary.REACTIVE_REDIS_LOCK,
                        ContenderProcess.start(bench.uri(), HEAP, release.classPath())));
            }
            double turn = bench.turnSeconds(jobs.size() * services.size());
            services.forEach(service -> service.warmUp(2 * turn));
            for (Job job : jobs) {
                Rounds.interleaved(services, Bench.ROUNDS, service -> service.runBeside(job, turn))
                        .forEach((service, turns) -> report(bench.results(), service, job, turns));
            }
        } finally {
            services.forEach(service -> service.process.close());
        }
    }

    private void report(Results results, Service service, Job job, List<Turn> turns) {
        reportRequests(results, service, job.label() + ", own keys",
                turns.stream().flatMap(turn -> turn.ownKeys().stream()).toList());
        reportRequests(results, service, job.label() + ", shared key",
                turns.stream().flatMap(turn -> turn.sharedKey().stream()).toList());
        if (job != Job.NOTHING) {
            results.add(row("job", service, job.label(),
                    Samples.median(turns.stream().map(Turn::itemsPerSecond).toList()), "items/s"));
        }
    }

    private void reportRequests(Results results, Service service, String setting, List<Double> millis) {
        results.add(row("p50", service, setting, Samples.percentile(millis, 50), "ms"));
        results.add(row("p99", service, setting, Samples.percentile(millis, 99), "ms"));
        results.add(row("failures", service, setting,
                (double) millis.stream().filter(each -> each >= MixedLoad.FAILED_MILLIS).count(), "requests"));
    }

    private Row row(String measure, Service service, String setting, double value, String unit) {
        return new Row(name(), measure, service.label, Setting.only(setting), value, unit, null, null);
    }
}
