package io.redislock.benchmarks.suites;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToDoubleFunction;

import io.redislock.LockOptions;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.failover.FailoverEvent;
import io.redislock.benchmarks.failover.FailoverRound;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;

/** How soon locks work again after a failover, and what becomes of those that are held. Of this library only. */
final class FailoverSuite implements Suite {

    /** Leases are acquired for a third of their expiry before the event, and renewed within a third after it. */
    private static final int SECONDS_OF_ROUND = 22;
    private static final int SECONDS_OF_ALL = SECONDS_OF_ROUND * FailoverEvent.values().length;

    @Override
    public String name() {
        return "failover";
    }

    @Override
    public String description() {
        return "Redis fails, restarts or moves: until there is a new lock, and what becomes of 100 leases";
    }

    @Override
    public int usualSeconds() {
        return 3 * SECONDS_OF_ALL;
    }

    @Override
    public int minimumSeconds() {
        return SECONDS_OF_ALL;
    }

    @Override
    public void run(Bench bench) {
        FailoverRound.of(FailoverEvent.DEAD_CONNECTION, Duration.ofSeconds(3)); // warms up
        int rounds = bench.seconds() / SECONDS_OF_ALL;
        for (FailoverEvent event : FailoverEvent.values()) {
            measure(event, LockOptions.defaults().expiry(), rounds, bench.results());
        }
    }

    void measure(FailoverEvent event, Duration expiry, int rounds, Results results) {
        List<FailoverRound.Outcome> outcomes = new ArrayList<>();
        for (int round = 0; round < rounds; round++) {
            outcomes.add(FailoverRound.of(event, expiry));
        }
        results.add(row("new lock", event, "ms",
                Samples.median(outcomes.stream().map(FailoverRound.Outcome::newLockMillis).toList())));
        results.add(row("worst new lock", event, "ms", most(outcomes, FailoverRound.Outcome::newLockMillis)));
        results.add(row("waiter's news", event, "ms", most(outcomes, FailoverRound.Outcome::waiterMillis)));
        results.add(row("holders' news", event, "ms", most(outcomes, FailoverRound.Outcome::holderMillis)));
        results.add(row("lost leases", event, "of " + FailoverRound.LEASES,
                most(outcomes, FailoverRound.Outcome::lost)));
        double lastLoss = most(outcomes, FailoverRound.Outcome::lossMillis);
        if (lastLoss > 0) {
            results.add(row("last loss told", event, "ms", lastLoss));
        }
        results.add(row("two holders", event, "of " + FailoverRound.LEASES,
                most(outcomes, FailoverRound.Outcome::shared)));
    }

    private Row row(String measure, FailoverEvent event, String unit, double value) {
        return Row.of(name(), measure, LockLibrary.REACTIVE_REDIS_LOCK, Setting.only(event.label()), value, unit);
    }

    private static double most(List<FailoverRound.Outcome> outcomes, ToDoubleFunction<FailoverRound.Outcome> value) {
        return outcomes.stream().mapToDouble(value).max().orElseThrow();
    }
}
