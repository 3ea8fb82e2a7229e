package io.redislock.benchmarks.suites;

import io.lettuce.core.RedisClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.Load;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import reactor.core.publisher.Mono;

/** What {@link RedisLock#usingWhen} costs beside {@code withLock}, with default options and without work. */
final class UsingWhenSuite implements Suite {

    private static final LockLibrary LIBRARY = LockLibrary.REACTIVE_REDIS_LOCK;
    /** Many short turns, because the difference is smaller than the machine's drift. */
    private static final int ROUNDS = 24;
    private static final Mono<Boolean> WORK = Mono.just(true);
    private static final List<Workload> WORKLOADS = List.of(new Workload(Setting.inFlight(64), 64, 64),
            new Workload(Setting.inFlight(1), 1, 1), new Workload(Setting.waiters(64).keys(1), 64, 1));

    private enum Form { WITH_LOCK, USING_WHEN }

    private record Workload(Setting setting, int callers, int keys) {

        double perSecond(ReactiveRedisLocks locks, Form form, double seconds) {
            return Load.perSecond(callers, seconds, caller -> {
                String key = LIBRARY.key("scoped:" + caller % keys);
                return () -> form == Form.WITH_LOCK ? locks.withLock(key, lock -> WORK)
                        : RedisLock.usingWhen(locks.acquireOrFail(key), lock -> WORK);
            });
        }
    }

    @Override
    public String name() {
        return "usingwhen";
    }

    @Override
    public String description() {
        return "RedisLock.usingWhen beside withLock: calls per second";
    }

    @Override
    public int usualSeconds() {
        return 60;
    }

    @Override
    public void run(Bench bench) {
        try (RedisClient client = RedisClient.create(bench.redis())) {
            ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
            WORKLOADS.forEach(workload -> measure(bench, locks, workload));
            locks.close().block();
        }
    }

    private void measure(Bench bench, ReactiveRedisLocks locks, Workload workload) {
        double turn = bench.seconds() / (2.0 * WORKLOADS.size() * (ROUNDS + 1));
        Map<Form, List<Double>> rates =
                Rounds.interleaved(List.of(Form.values()), ROUNDS, form -> workload.perSecond(locks, form, turn));
        List<Double> helper = rates.getOrDefault(Form.USING_WHEN, List.of());
        List<Double> withLock = rates.getOrDefault(Form.WITH_LOCK, List.of());
        List<Double> ratios = IntStream.range(0, ROUNDS).filter(round -> withLock.get(round) > 0)
                .mapToObj(round -> helper.get(round) / withLock.get(round)).toList();
        bench.results().add(Row.of(name(), "calls", LIBRARY, workload.setting, Samples.median(helper), "calls/s"));
        if (!ratios.isEmpty()) {
            bench.results().add(
                    Row.of(name(), "relative calls", LIBRARY, workload.setting, Samples.median(ratios), "of withLock"));
        }
    }
}
