package io.redislock.benchmarks.suites;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockOptions;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.Load;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.ServerCounters;
import io.redislock.benchmarks.results.Setting;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;

/** What a replica costs, on a primary and a replica that the suite starts itself. */
final class ReplicasSuite implements Suite {

    private static final int IN_FLIGHT = 64;
    private static final LockLibrary LIBRARY = LockLibrary.REACTIVE_REDIS_LOCK;
    private static final LockOptions ORDINARY = LockOptions.defaults().noWait().commandTimeout(Await.PATIENCE);
    private static final List<LockOptions> CONTESTANTS = List.of(ORDINARY, ORDINARY.replicas(1));

    @Override
    public String name() {
        return "replicas";
    }

    @Override
    public String description() {
        return "free keys with and without waiting for a replica: cycles per second; bytes replicated for permits";
    }

    @Override
    public int usualSeconds() {
        return 45;
    }

    @Override
    public void run(Bench bench) {
        // Not ReplicatedRedis, whose proxies would be measured too.
        try (EmbeddedRedis primary = EmbeddedRedis.start("repl-diskless-sync-delay 0");
                EmbeddedRedis replica = EmbeddedRedis.start("replicaof " + primary.host() + " " + primary.port());
                RedisClient client = RedisClient.create(primary.uri())) {
            RedisCommands<String, String> redis = client.connect().sync();
            Await.until(replica.describe() + " acknowledges writes", () -> {
                redis.incr(LIBRARY.key("ready"));
                return redis.waitForReplication(1, 100) == 1;
            });
            ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
            try {
                measure(bench, locks);
            } finally {
                locks.close().block(Await.PATIENCE);
            }
            measurePermits(bench, RedisURI.create(primary.uri()));
        }
    }

    private void measurePermits(Bench bench, RedisURI primary) {
        try (ServerCounters counters = new ServerCounters(primary)) {
            PermitReplication bytes = new PermitReplication(primary, counters);
            double turn = bench.turnSeconds(CONTESTANTS.size());
            for (Duration work : List.of(Duration.ZERO, Duration.ofMillis(5))) {
                Setting beside = Setting.inFlight(IN_FLIGHT)
                        .circumstance(PermitReplication.HOLDERS + " holders, " + work.toMillis() + " ms of work");
                for (LockLibrary library : List.of(LIBRARY, LockLibrary.REDISSON)) {
                    bench.results().add(Row.of(name(), "replicated per permit cycle", library, beside,
                            bytes.perCycle(library, IN_FLIGHT, work, turn), "bytes"));
                }
            }
            bench.results().add(Row.of(name(), "replicated per renewal", LIBRARY,
                    Setting.only("all of " + PermitReplication.LIMIT + " permits"), bytes.perRenewalOfAll(), "bytes"));
        }
    }

    private void measure(Bench bench, ReactiveRedisLocks locks) {
        double turn = bench.turnSeconds(CONTESTANTS.size());
        Function<LockOptions, Double> load = options -> Load.repeating(IN_FLIGHT, turn,
                worker -> locks.acquire(LIBRARY.key("cycle:" + worker), options).flatMap(RedisLock::release));
        List<Double> rates =
                Rounds.interleaved(CONTESTANTS, Bench.ROUNDS, load).values().stream().map(Samples::median).toList();
        bench.results().add(row("cycles", "ordinary", rates.get(0), "cycles/s"));
        bench.results().add(row("cycles", "replicas(1)", rates.get(1), "cycles/s"));
        if (rates.get(0) > 0) {
            bench.results().add(row("relative cycles", "replicas(1)", rates.get(1) / rates.get(0), "of ordinary"));
        }
    }

    private Row row(String measure, String options, double value, String unit) {
        return Row.of(name(), measure, LIBRARY, Setting.inFlight(IN_FLIGHT).circumstance(options), value, unit);
    }
}
