package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.UsageException;
import java.util.List;
import java.util.stream.Collectors;

/** The suites there are. */
public final class Suites {

    static final String ALL = "all";

    private static final List<Suite> SUITES = List.of(
            new UncontendedSuite(), new HandoffSuite(), new WithLockSuite(), new ProcessesSuite(), new CounterSuite(),
            new WakeupSuite(), new IdleSuite(), new MemorySuite(), new ScaleSuite(), new KindsSuite(),
            new ReplicasSuite(), new OverheadSuite(), new UsingWhenSuite(), new BlockingSuite(), new AnnotationSuite(),
            new ComputingSuite(), new MixedSuite(), EndpointSuite.SMALL, EndpointSuite.JSON, new StartupSuite(),
            new StampedeSuite(), new FailoverSuite(), new OverloadSuite(), new FleetSuite());

    private Suites() {}

    public static List<Suite> named(String name) {
        if (name.equals(ALL)) {
            return SUITES;
        }
        List<Suite> found = SUITES.stream().filter(suite -> suite.name().equals(name)).toList();
        if (found.isEmpty()) {
            throw new UsageException("there is no suite " + name);
        }
        return found;
    }

    /** One line for each. */
    public static String list() {
        return SUITES.stream()
                .map(suite -> "  %-12s %s (measures for %d s)".formatted(suite.name(), suite.description(),
                        suite.usualSeconds()))
                .collect(Collectors.joining("\n")) + "\n  all          one after the other (measures for %d min)"
                .formatted(SUITES.stream().mapToInt(Suite::usualSeconds).sum() / 60);
    }
}
