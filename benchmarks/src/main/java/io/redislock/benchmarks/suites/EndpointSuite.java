package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.Release;
import io.redislock.benchmarks.load.ContenderProcess;
import io.redislock.benchmarks.load.HttpLoad;
import io.redislock.benchmarks.load.HttpLoad.Saturation;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import io.redislock.benchmarks.suites.BesideRelease.Workload;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * What a lock costs a WebFlux endpoint that is called over HTTP.
 *
 * @param path what precedes the name of each route
 * @param ending the last characters of each response
 */
record EndpointSuite(String name, String description, String path, int connections, String ending) implements Suite {

    static final Suite SMALL = new EndpointSuite("endpoint",
            "a WebFlux endpoint over HTTP, unlocked, with @Locked and with Redisson: requests per second, latency",
            "", 64, "stock");
    static final Suite JSON = new EndpointSuite("json", "the same for an endpoint that returns 1,000 records as JSON",
            "json/", 16, "}]");

    private static final String UNLOCKED = "unlocked";
    private static final List<String> ROUTES = List.of(UNLOCKED, LockLibrary.REACTIVE_REDIS_LOCK.label(),
            LockLibrary.REDISSON.label(), LockLibrary.REDISSON_DEFAULT.label());
    private static final List<String> REDISSON = ROUTES.subList(2, 4);
    private static final List<Integer> PERCENTS_OF_PEAK = List.of(50, 90);

    @Override
    public int usualSeconds() {
        return 320;
    }

    @Override
    public void run(Bench bench) {
        Release release = bench.release();
        if (release != null) {
            BesideRelease.measure(name, bench, release, ROUTES.stream().limit(2).map(route -> Workload
                    .requests(Setting.inFlight(connections).circumstance(route), path + route, connections, ending))
                    .toList());
            return;
        }
        // Half of the time warms up, and a sixth goes to saturation and to each fixed rate.
        double turn = bench.turnSeconds(6 * ROUTES.size());
        try (ContenderProcess service = ContenderProcess.start(bench.uri(), "512m")) {
            service.order("serve " + LockLibrary.REDISSON);
            int port = Integer.parseInt(service.answer("serving")[0]);
            try (HttpLoad load = new HttpLoad(port, connections, ending)) {
                Rounds.interleaved(ROUTES, Bench.ROUNDS, route -> load.perSecond(path + route, 3 * turn));
                Map<String, List<Double>> rates = new LinkedHashMap<>();
                Rounds.interleaved(ROUTES, Bench.ROUNDS, route -> load.saturate(path + route, turn))
                        .forEach((route, turns) -> {
                            rates.put(route, turns.stream().map(Saturation::perSecond).toList());
                            addLatencies(bench.results(), route, Setting.inFlight(connections),
                                    turns.stream().map(Saturation::millis).toList());
                        });
                addRates(bench.results(), rates);
                double peak = REDISSON.stream().map(rates::get).mapToDouble(Samples::median).max().orElseThrow();
                for (int percent : PERCENTS_OF_PEAK) {
                    Setting setting = Setting.only(percent + "% of Redisson's peak");
                    int arrivals = (int) Math.ceil(peak * percent / 100);
                    Rounds.interleaved(ROUTES, Bench.ROUNDS, route -> load.latencies(path + route, arrivals, turn))
                            .forEach((route, turns) -> {
                                bench.results().add(row("arrivals", route, setting, arrivals, "requests/s"));
                                addLatencies(bench.results(), route, setting, turns);
                            });
                }
            }
        }
    }

    private void addRates(Results results, Map<String, List<Double>> rates) {
        Setting setting = Setting.inFlight(connections);
        List<Double> unlocked = rates.getOrDefault(UNLOCKED, List.of());
        rates.forEach((route, turns) -> {
            results.add(row("requests", route, setting, Samples.median(turns), "requests/s"));
            if (!route.equals(UNLOCKED)) {
                List<Double> ratios =
                        IntStream.range(0, turns.size()).mapToObj(i -> turns.get(i) / unlocked.get(i)).toList();
                results.add(row("relative requests", route, setting, Samples.median(ratios), "of unlocked"));
            }
        });
    }

    private void addLatencies(Results results, String route, Setting setting, List<List<Double>> turns) {
        List<Double> millis = turns.stream().flatMap(List::stream).toList();
        results.add(row("p50", route, setting, Samples.percentile(millis, 50), "ms"));
        results.add(row("p99", route, setting, Samples.percentile(millis, 99), "ms"));
    }

    private Row row(String measure, String route, Setting setting, double value, String unit) {
        return new Row(name(), measure, route, setting, value, unit, null, null);
    }
}
