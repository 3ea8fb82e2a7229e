package io.redislock.benchmarks.suites;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.benchmarks.clients.BareCommands;
import io.redislock.benchmarks.clients.LockClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.CycleLoad;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.DoubleSupplier;
import java.util.function.DoubleUnaryOperator;
import java.util.stream.IntStream;
import reactor.core.publisher.Mono;

/** What this library adds to the least that a call could cost: the client's work, or the round trips of one key. */
final class OverheadSuite implements Suite {

    private static final LockLibrary OURS = LockLibrary.REACTIVE_REDIS_LOCK;
    private static final Mono<Boolean> NO_WORK = Mono.just(true);
    private static final int IN_FLIGHT = 64;
    private static final int MANY_KEYS = 50;
    private static final Duration EACH_WAY = Duration.ofMillis(10);

    @Override
    public String name() {
        return "overhead";
    }

    @Override
    public String description() {
        return "withLock beside its bare commands, and withLocks on 50 keys beside one";
    }

    @Override
    public int usualSeconds() {
        return 40;
    }

    @Override
    @SuppressWarnings("ReturnValueIgnored") // The first turn is a warm-up.
    public void run(Bench bench) {
        double turn = bench.turnSeconds(2) / 2;
        try (LockClient client = OURS.open(bench.redis()); BareCommands bare = new BareCommands(bench.redis())) {
            DoubleUnaryOperator withLock = seconds -> CycleLoad.perSecond(OURS.key("cycle:"),
                    key -> client.withLock(key, NO_WORK), IN_FLIGHT, IN_FLIGHT, seconds);
            withLock.applyAsDouble(bench.seconds() / 2.0); // the compiler shares the processors with the load
            compare(bench, Setting.inFlight(IN_FLIGHT), "cycles/s", "withLock", () -> withLock.applyAsDouble(turn),
                    "bare commands", () -> bare.cyclesPerSecond(IN_FLIGHT, turn));
        }
        RedisURI redis = bench.redis();
        try (FaultProxy network = FaultProxy.to(redis.getHost(), redis.getPort())) {
            network.delayRequests(EACH_WAY);
            network.delayReplies(EACH_WAY);
            redis.setHost(network.host());
            redis.setPort(network.port());
            severalKeys(bench, redis);
        }
    }

    private void severalKeys(Bench bench, RedisURI redis) {
        try (RedisClient client = RedisClient.create(redis)) {
            ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
            compare(bench, Setting.only("20 ms away"), "ms",
                    MANY_KEYS + " keys", () -> millis(locks, MANY_KEYS), "1 key", () -> millis(locks, 1));
            locks.close().block(Await.PATIENCE);
        }
    }

    private static double millis(ReactiveRedisLocks locks, int keys) {
        List<String> names = IntStream.range(0, keys).mapToObj(key -> OURS.key("several:" + key)).toList();
        long start = System.nanoTime();
        locks.withLocks(names, held -> NO_WORK).block(Await.PATIENCE);
        return (System.nanoTime() - start) / 1e6;
    }

    private void compare(Bench bench, Setting setting, String unit, String what, DoubleSupplier measured,
            String baseline, DoubleSupplier least) {
        Map<DoubleSupplier, List<Double>> turns =
                Rounds.interleaved(List.of(measured, least), Bench.ROUNDS, DoubleSupplier::getAsDouble);
        double value = Samples.median(Objects.requireNonNull(turns.get(measured)));
        double base = Samples.median(Objects.requireNonNull(turns.get(least)));
        bench.results().add(Row.of(name(), what, OURS, setting, value, unit));
        bench.results().add(Row.of(name(), baseline, OURS, setting, base, unit));
        bench.results().add(Row.of(name(), "relative " + what, OURS, setting, value / base, "of " + baseline));
    }
}
