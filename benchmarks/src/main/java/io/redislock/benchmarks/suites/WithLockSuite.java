package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.Release;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.GrantLoad;
import io.redislock.benchmarks.load.OpenClients;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import io.redislock.benchmarks.suites.BesideRelease.Workload;
import io.redislock.testsupport.FaultProxy;
import reactor.core.publisher.Mono;

/** How fast many in one process do their work under one lock, near Redis and half a millisecond away from it. */
public final class WithLockSuite implements Suite {

    public static final String AWAY = "0.5 ms away";

    private static final int CALLERS = 64;
    private static final int PINGS = 1_000;
    private static final List<LockLibrary> LIBRARIES = List.of(LockLibrary.values());
    /** Waking the threads of the proxy takes the rest of the half millisecond. */
    private static final Duration EACH_WAY = Duration.ofNanos(100_000);

    @Override
    public String name() {
        return "withlock";
    }

    @Override
    public String description() {
        return CALLERS + " in one process work under one lock, near Redis and away from it: grants per second";
    }

    @Override
    public int usualSeconds() {
        return 90;
    }

    @Override
    public void run(Bench bench) {
        Release release = bench.release();
        if (release != null) {
            BesideRelease.measure(name(), bench, release, List.of(
                    Workload.withLock(Setting.inFlight(64), 64, false),
                    Workload.withLock(Setting.inFlight(1), 1, false),
                    Workload.withLock(Setting.waiters(64).keys(1), 64, true)));
            return;
        }
        RedisURI redis = bench.redis();
        measure(bench, redis, "loopback");
        try (FaultProxy network = FaultProxy.to(redis.getHost(), redis.getPort())) {
            network.delayRequests(EACH_WAY);
            network.delayReplies(EACH_WAY);
            redis.setHost(network.host());
            redis.setPort(network.port());
            measure(bench, redis, AWAY);
        }
    }

    @SuppressWarnings("deprecation") // reactive(): its successor came only with Lettuce 7.8
    private void measure(Bench bench, RedisURI redis, String distance) {
        try (RedisClient client = RedisClient.create(redis); OpenClients clients = OpenClients.open(redis, LIBRARIES)) {
            StatefulRedisConnection<String, String> application = client.connect();
            Map<String, Mono<?>> works = new LinkedHashMap<>();
            works.put("no work", Mono.empty());
            works.put("one GET", Mono.defer(() -> application.reactive().get("benchmark:read")));
            works.put("5 ms of work", Mono.delay(Duration.ofMillis(5)));
            double turn = bench.turnSeconds(2 * works.size() * LIBRARIES.size());
            clients.warmUp(bench.seconds());
            bench.results().add(Row.of(name(), "ping", LockLibrary.LETTUCE, Setting.only(distance),
                    Samples.median(Stream.generate(() -> pingMillis(application)).limit(PINGS).toList()), "ms"));
            for (Map.Entry<String, Mono<?>> work : works.entrySet()) {
                Setting setting = Setting.waiters(CALLERS).circumstance(work.getKey() + ", " + distance);
                Map<LockLibrary, List<GrantLoad>> measured = Rounds.interleaved(LIBRARIES, Bench.ROUNDS, library ->
                        GrantLoad.withLock(clients.of(library), library.key("hot"), work.getValue(), CALLERS, turn));
                measured.forEach((library, loads) ->
                        GrantLoad.addRows(bench.results(), name(), library, setting, loads));
            }
        }
    }

    private static double pingMillis(StatefulRedisConnection<String, String> connection) {
        long start = System.nanoTime();
        connection.sync().ping();
        return (System.nanoTime() - start) / 1e6;
    }
}
