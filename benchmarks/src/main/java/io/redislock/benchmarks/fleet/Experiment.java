package io.redislock.benchmarks.fleet;

import io.redislock.benchmarks.clients.Release;
import io.redislock.benchmarks.load.Load;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.ServerCounters;
import io.redislock.benchmarks.results.Setting;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** The measurements of one {@link FleetRun}. */
final class Experiment {

    /** An instance in this JVM or in another. */
    private interface Member {
        Supplier<Demand.Tally> start(Demand demand);
    }

    private static final int WORK_MILLIS = 5;
    private static final double UTILIZATION = 0.8;
    private static final Duration EACH_WAY = Duration.ofMillis(3);
    private static final Duration RECOVERY = Duration.ofSeconds(6);
    private static final Duration CLEAN_UP = Duration.ofSeconds(5);

    private final FleetRun run;
    private final EmbeddedRedis redis;
    private final ServerCounters server;
    private final Results results;
    private final int size;

    Experiment(FleetRun run, EmbeddedRedis redis, ServerCounters server, Results results) {
        this.run = run;
        this.redis = redis;
        this.server = server;
        this.results = results;
        this.size = run.scenario().size;
    }

    void measure(double seconds, @Nullable Release release) {
        List<FleetProcess> processes = new ArrayList<>();
        try (FaultProxy network = FaultProxy.to(redis); Instances instances = new Instances(run.lock())) {
            switch (run.scenario()) {
                case INSTANCES_8, INSTANCES_32, INSTANCES_256 ->
                        loopThenRandom(members(instances.connect(redis.uri(), size)), seconds);
                case UNTRACKED_8, UNTRACKED_32 -> loop(members(instances.connect(redis.uri(), size)), seconds);
                case UNTRACKED_PAIR -> add("median hand-over", "",
                        Timings.handOverMillis(instances.connect(redis.uri(), size), seconds), "ms");
                case UNTRACKED_ALONE -> add("uncontended rate", "", Timings.relativeRate(
                        instances.connect(redis.uri(), 1).get(0),
                        instances.connect(redis.uri().replace("://", "://tracked:secret@"), 1).get(0), seconds),
                        "of tracked");
                case DISTANT -> {
                    network.delayRequests(EACH_WAY);
                    network.delayReplies(EACH_WAY);
                    var all = new ArrayList<>(instances.connect(redis.uri(), size - 1));
                    all.addAll(instances.connect(network.uri(), 1));
                    loop(members(all), seconds);
                }
                case PROCESSES -> {
                    while (processes.size() < size) {
                        processes.add(new FleetProcess(run.lock(), redis.uri(), 1));
                    }
                    loopThenRandom(processes.stream().<Member>map(process -> process::start).toList(), seconds);
                }
                case UNQUEUED -> {
                    var all = new ArrayList<>(instances.connect(redis.uri(), size / 2));
                    while (all.size() < size) {
                        all.add(instances.polling(redis.uri()));
                    }
                    halves(members(all), "polling", seconds);
                }
                case MIXED -> {
                    Release earlier = Objects.requireNonNull(release);
                    while (processes.size() < size) {
                        processes.add(processes.size() < size / 2 ? new FleetProcess(run.lock(), redis.uri(), 1)
                                : new FleetProcess(run.lock(), redis.uri(), 1, earlier.classPath()));
                    }
                    halves(processes.stream().<Member>map(process -> process::start).toList(), earlier.label(),
                            seconds);
                }
                case UPKEEP -> upkeep(instances.connect(redis.uri(), size + 1), seconds / 2);
                case KILLED_1, KILLED_10 -> killed(instances.connect(redis.uri(), 2));
            }
            Await.within(CLEAN_UP, () -> server.keys() == 0);
            add("keys left", "", server.keys(), "keys");
        } finally {
            processes.forEach(FleetProcess::close);
        }
    }

    private void loopThenRandom(List<Member> fleet, double seconds) {
        double capacity = rate(loop(fleet, seconds * 0.6), seconds * 0.6);
        compete(fleet, UTILIZATION * capacity / size, 0, seconds * 0.4);
    }

    private static double rate(List<Demand.Tally> tallies, double seconds) {
        Demand.Tally all = sum(tallies);
        return all.grants() / Math.max(seconds, all.lastNanos() / 1e9);
    }

    /** The first half of the fleet runs the current version, and the second half the others. */
    private void halves(List<Member> fleet, String others, double seconds) {
        List<Demand.Tally> tallies = loop(fleet, seconds);
        long grants = sum(tallies).grants();
        group("current", sum(tallies.subList(0, size / 2)), grants);
        group(others, sum(tallies.subList(size / 2, size)), grants);
    }

    private void group(String name, Demand.Tally tally, long allGrants) {
        add("worst wait", ", " + name, tally.worstWaitNanos() / 1e6, "ms");
        add("share", ", " + name, (double) tally.grants() / allGrants, "of all grants");
    }

    private static Demand.Tally sum(List<Demand.Tally> tallies) {
        return tallies.stream().reduce(Demand.Tally::plus).orElseThrow();
    }

    @SuppressWarnings("ReturnValueIgnored") // The warm-up is only awaited.
    private List<Demand.Tally> loop(List<Member> fleet, double seconds) {
        // Without work, the code runs often enough to be compiled.
        start(fleet, after(0), after(seconds / 2), 0, Demand.LOOP).forEach(Supplier::get);
        return compete(fleet, Demand.LOOP, 0.3 + size * WORK_MILLIS / 1e3, seconds);
    }

    /** Returns the tally of each member. The lead-in lets the queue form. */
    private List<Demand.Tally> compete(List<Member> fleet, double perSecond, double leadIn, double seconds) {
        long from = after(leadIn);
        long until = after(leadIn + seconds);
        var started = start(fleet, from, until, WORK_MILLIS, perSecond);
        long commands = commandsBetween(from, until);
        List<Demand.Tally> tallies = started.stream().map(Supplier::get).toList();
        LongSummaryStatistics grants = tallies.stream().mapToLong(Demand.Tally::grants).summaryStatistics();
        double worstWait = tallies.stream().mapToLong(Demand.Tally::worstWaitNanos).max().orElseThrow() / 1e9;
        double rate = rate(tallies, seconds);
        String load = perSecond == Demand.LOOP ? ", loop" : ", random";
        add("grants", load, rate, "grants/s");
        add("worst wait", load, worstWait * 1e3, "ms");
        if (rate > 0) {
            add("commands", load, commands / seconds / rate, "per grant");
            if (perSecond == Demand.LOOP) {
                add("worst rounds", load, worstWait * rate / size, "rounds");
                add("smallest share", load, (double) grants.getMin() / grants.getMax(), "of largest");
            }
        }
        return tallies;
    }

    @SuppressWarnings("ReturnValueIgnored") // The waiters are only awaited.
    private void upkeep(List<Instances.Instance> instances, double seconds) {
        Runnable release = hold(instances.get(size));
        var waiting = start(members(instances.subList(0, size)), after(0), after(0), 0, Demand.LOOP);
        add("upkeep", "", commandsBetween(after(2), after(2 + seconds)) / seconds / size, "commands/s each");
        release.run();
        waiting.forEach(Supplier::get);
    }

    private void killed(List<Instances.Instance> survivors) {
        try (FleetProcess victims = new FleetProcess(run.lock(), redis.uri(), size)) {
            Runnable release = hold(survivors.get(0));
            victims.start(new Demand(after(0), after(0), 0, Demand.LOOP, 0));
            Load.sleep(1); // no library says when a waiter has joined its queue
            CompletableFuture<Long> granted = new CompletableFuture<>();
            var behind = survivors.get(1).withLock(Mono.fromRunnable(() -> granted.complete(System.nanoTime())))
                    .toFuture();
            Load.sleep(0.3);
            victims.kill();
            long killed = System.nanoTime();
            release.run();
            boolean recovered = Await.within(RECOVERY, granted::isDone);
            add("recovered", "", recovered ? 1 : 0, "of 1");
            if (recovered) {
                add("delay", "", (granted.join() - killed) / 1e6, "ms");
                behind.join();
            } else {
                behind.cancel(false);
            }
        }
    }

    /** Acquires the lock, and returns its release. */
    static Runnable hold(Instances.Instance holder) {
        Sinks.Empty<Void> work = Sinks.empty();
        var call = holder.withLock(work.asMono()).toFuture();
        Await.until("the lock is held", () -> work.currentSubscriberCount() > 0);
        return () -> {
            work.tryEmitEmpty();
            call.join();
        };
    }

    private static List<Member> members(List<Instances.Instance> instances) {
        return instances.stream().<Member>map(instance -> demand -> demand.start(instance)).toList();
    }

    private static List<Supplier<Demand.Tally>> start(List<Member> fleet, long from, long until, int workMillis,
            double perSecond) {
        return IntStream.range(0, fleet.size())
                .mapToObj(i -> fleet.get(i).start(new Demand(from, until, workMillis, perSecond, i))).toList();
    }

    private long commandsBetween(long from, long until) {
        Load.sleep((from - System.nanoTime()) / 1e9);
        long before = server.commands();
        Load.sleep((until - System.nanoTime()) / 1e9);
        return server.commands() - before;
    }

    static long after(double seconds) {
        return System.nanoTime() + (long) (seconds * 1e9);
    }

    private void add(String measure, String load, double value, String unit) {
        results.add(new Row("fleet", measure, run.lock().label(), Setting.only(run.scenario().label() + load), value,
                unit, null, null));
    }
}
