package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.UsageException;
import io.redislock.benchmarks.clients.LockClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.LockedApplication;
import io.redislock.benchmarks.clients.Release;
import io.redislock.benchmarks.load.CycleLoad;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import io.redislock.benchmarks.suites.BesideRelease.Workload;
import java.nio.file.Files;
import java.util.List;
import java.util.function.Function;
import org.springframework.context.ConfigurableApplicationContext;
import reactor.core.publisher.Mono;

/** What {@code @Locked} and Actuator cost, beside {@code withLock} without Spring. */
final class AnnotationSuite implements Suite {

    static final String NO_COMMANDS = "redislock.observe-commands=false";
    static final String NO_LOCKS = "management.observations.enable.redislock=false";
    static final String NO_LETTUCE = "spring.autoconfigure.exclude=org.springframework.boot.data.redis"
            + ".autoconfigure.observation.LettuceObservationAutoConfiguration";

    private static final int IN_FLIGHT = 64;
    private static final LockLibrary LIBRARY = LockLibrary.REACTIVE_REDIS_LOCK;

    private record Contestant(String label, Function<String, Mono<Boolean>> cycle) {

        static Contestant of(String label, ConfigurableApplicationContext application) {
            return new Contestant(label, application.getBean(LockedApplication.class)::charge);
        }

        double perSecond(double seconds) {
            return CycleLoad.perSecond("", cycle, IN_FLIGHT, IN_FLIGHT, seconds);
        }
    }

    @Override
    public String name() {
        return "annotation";
    }

    @Override
    public String description() {
        return "@Locked in Spring Boot with Actuator, beside a bare withLock: cycles per second";
    }

    @Override
    public int usualSeconds() {
        return 120;
    }

    @Override
    public void run(Bench bench) {
        Release release = bench.release();
        if (release != null) {
            if (!Files.isRegularFile(release.starter())) {
                throw new UsageException("annotation with --release needs " + release.starter());
            }
            Setting setting = Setting.inFlight(IN_FLIGHT);
            BesideRelease.measure(name(), bench, release, List.of(
                    Workload.annotated(setting.circumstance("@Locked, defaults"), IN_FLIGHT),
                    Workload.transactional(setting.circumstance("withLock inside a transaction"), IN_FLIGHT)));
            return;
        }
        try (LockClient bare = LIBRARY.open(bench.redis());
                ConfigurableApplicationContext defaults = LockedApplication.start(bench.uri());
                ConfigurableApplicationContext noCommands = LockedApplication.start(bench.uri(), NO_COMMANDS);
                ConfigurableApplicationContext meters = LockedApplication.start(bench.uri(), NO_LOCKS, NO_LETTUCE)) {
            String prefix = LIBRARY.key("order:");
            measure(bench, List.of(new Contestant("withLock", id -> bare.withLock(prefix + id, Mono.just(true))),
                    Contestant.of("@Locked, defaults", defaults),
                    Contestant.of("@Locked, commands unobserved", noCommands),
                    Contestant.of("@Locked, meters only", meters)));
        }
    }

    /** The others are compared with the first. */
    private void measure(Bench bench, List<Contestant> contestants) {
        double turn = bench.turnSeconds(contestants.size());
        contestants.forEach(each -> each.perSecond(turn)); // one round is too short for the JIT compiler here
        List<Double> rates = Rounds.interleaved(contestants, Bench.ROUNDS, each -> each.perSecond(turn))
                .values().stream().map(Samples::median).toList();
        for (int i = 0; i < contestants.size(); i++) {
            bench.results().add(row("cycles", contestants.get(i), rates.get(i), "cycles/s"));
            if (i > 0 && rates.get(0) > 0) {
                bench.results().add(
                        row("relative cycles", contestants.get(i), rates.get(i) / rates.get(0), "of withLock"));
            }
        }
    }

    private Row row(String measure, Contestant contestant, double value, String unit) {
        Setting setting = Setting.inFlight(IN_FLIGHT).circumstance(contestant.label());
        return Row.of(name(), measure, LIBRARY, setting, value, unit);
    }
}
