package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.KindsClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.Load;
import io.redislock.benchmarks.load.OpenClients;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.IntFunction;
import reactor.core.publisher.Mono;

/** Permits, read locks and two keys at once, beside Redisson's counterparts. */
final class KindsSuite implements Suite {

    private static final int IN_FLIGHT = 64;
    private static final List<LockLibrary> LIBRARIES =
            List.of(LockLibrary.REACTIVE_REDIS_LOCK, LockLibrary.REDISSON, LockLibrary.REDISSON_DEFAULT);
    private static final List<Workload> WORKLOADS = List.of(
            new Workload("64 permits", (client, key) -> forAll(client.permitCycle(key, 64))),
            new Workload("8 permits", (client, key) -> forAll(client.permitCycle(key, 8))),
            new Workload("readers", (client, key) -> forAll(client.readCycle(key))),
            new Workload("two keys",
                    (client, key) -> worker -> client.twoKeyCycle(key + ":a:" + worker, key + ":b:" + worker)));

    /** @param cycles makes the cycle of each worker from a client and a key */
    private record Workload(String label, BiFunction<KindsClient, String, IntFunction<Mono<Boolean>>> cycles) {

        double perSecond(OpenClients clients, LockLibrary library, double seconds) {
            KindsClient client = (KindsClient) clients.of(library);
            return Load.repeating(IN_FLIGHT, seconds, cycles.apply(client, library.key(label)));
        }
    }

    @Override
    public String name() {
        return "kinds";
    }

    @Override
    public String description() {
        return "permits, readers and two keys at once: cycles per second";
    }

    @Override
    public int usualSeconds() {
        return 240;
    }

    @Override
    public void run(Bench bench) {
        double turn = bench.turnSeconds(WORKLOADS.size() * LIBRARIES.size()) / 2;
        try (OpenClients clients = bench.open(LIBRARIES)) {
            // Each workload has code of its own, which the JIT compiler takes several seconds for on two processors.
            double warmUp = turn * (Bench.ROUNDS + 1);
            WORKLOADS.forEach(workload -> LIBRARIES.forEach(library -> workload.perSecond(clients, library, warmUp)));
            for (Workload workload : WORKLOADS) {
                Setting setting = Setting.inFlight(IN_FLIGHT).circumstance(workload.label());
                Rounds.interleaved(LIBRARIES, Bench.ROUNDS, library -> workload.perSecond(clients, library, turn))
                        .forEach((library, turns) -> bench.results().add(
                                Row.of(name(), "cycles", library, setting, Samples.median(turns), "cycles/s")));
            }
        }
    }

    private static IntFunction<Mono<Boolean>> forAll(Mono<Boolean> cycle) {
        return worker -> cycle;
    }
}
