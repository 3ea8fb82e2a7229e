package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.LockClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.Stampede;
import io.redislock.benchmarks.load.Stampede.Recipe;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;

/** How soon all callers have a cache entry that they missed together. */
final class StampedeSuite implements Suite {

    private record Contestant(String label, LockLibrary library, Recipe recipe) {}

    private record Run(Contestant contestant, int instances) {}

    private static final List<Contestant> CONTESTANTS = List.of(
            new Contestant(LockLibrary.REACTIVE_REDIS_LOCK.label(), LockLibrary.REACTIVE_REDIS_LOCK,
                    LockClient::singleFlight),
            new Contestant("withLock", LockLibrary.REACTIVE_REDIS_LOCK, LockClient::lockEach),
            new Contestant(LockLibrary.REDISSON.label(), LockLibrary.REDISSON, LockClient::singleFlight),
            new Contestant(LockLibrary.REDISSON_DEFAULT.label(), LockLibrary.REDISSON_DEFAULT,
                    LockClient::singleFlight));

    private final List<Run> runs;

    StampedeSuite() {
        this(Stream.of(3, 30).flatMap(instances -> CONTESTANTS.stream().map(each -> new Run(each, instances)))
                .toList());
    }

    private StampedeSuite(List<Run> runs) {
        this.runs = runs;
    }

    @Override
    public String name() {
        return "stampede";
    }

    @Override
    public String description() {
        return Stampede.CALLERS + " callers on 3 or 30 instances miss one cache entry: the last answer, and grants";
    }

    @Override
    public int usualSeconds() {
        return 120;
    }

    @Override
    public Suite only(String part) {
        return new StampedeSuite(
                Parts.named(part, runs, run -> Stream.of(run.contestant.label, "instances-" + run.instances)));
    }

    @Override
    public void run(Bench bench) {
        runs.forEach(run -> measure(bench, run));
    }

    private void measure(Bench bench, Run run) {
        List<LockClient> instances = new ArrayList<>();
        try {
            while (instances.size() < run.instances) {
                instances.add(run.contestant.library.open(bench.redis()));
            }
            List<Stampede> all = new ArrayList<>();
            long end = System.nanoTime() + (long) (1e9 * bench.seconds() / runs.size());
            while (all.size() < 2 || System.nanoTime() - end < 0) {
                all.add(Stampede.on(instances, run.contestant.recipe));
            }
            List<Stampede> warm = all.subList(all.size() / 2, all.size());
            add(bench, run, "last answer", "of a build", warm, Stampede::lastAnswer);
            add(bench, run, "grants", "grants", warm, Stampede::grants);
            add(bench, run, "builds", "builds", warm, Stampede::builds);
        } finally {
            instances.forEach(LockClient::close);
        }
    }

    private void add(Bench bench, Run run, String measure, String unit, List<Stampede> stampedes,
            ToDoubleFunction<Stampede> value) {
        bench.results().add(new Row(name(), measure, run.contestant.label, Setting.only("instances-" + run.instances),
                Samples.median(stampedes.stream().map(value::applyAsDouble).toList()), unit, null, null));
    }
}
