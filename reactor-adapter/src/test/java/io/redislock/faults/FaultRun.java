package io.redislock.faults;

import io.redislock.faults.History.Fault;
import io.redislock.testsupport.EmbeddedRedis;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Runs rounds of a minute, checks the history and the logs of each, and stops at the first that has a violation. The
 * seeds of successive rounds are successive numbers.
 */
public final class FaultRun {

    private static final Duration ROUND = Duration.ofMinutes(1);

    private final Topology topology;
    private final Path page;
    private final Path failedRounds;
    private final Map<String, Integer> faults = new TreeMap<>();
    private final FaultRunCoverage coverage;
    private Figures all = Figures.NONE;

    private FaultRun(Topology topology, Path page, Path failedRounds) {
        this.topology = topology;
        this.page = page;
        this.failedRounds = failedRounds;
        this.coverage = new FaultRunCoverage(topology);
    }

    /**
     * Takes the number of minutes, the topology, the page to write, the folder for failed rounds, and the first seed,
     * if it is to be a given one.
     */
    public static void main(String... args) throws IOException {
        FaultRun run = new FaultRun(Topology.valueOf(args[1].toUpperCase(Locale.ROOT).replace('-', '_')),
                Path.of(args[2]), Path.of(args[3]).normalize());
        long seed = args.length > 4 ? Long.parseLong(args[4]) : new Random().nextInt(1_000_000);
        int left = Integer.parseInt(args[0]);
        boolean passed = left > 0;
        for (; left > 0 && passed; left--, seed++) {
            passed = run.passesRound(seed, left == 1);
        }
        System.out.println("In all, " + run.all);
        System.out.println("Kinds: " + run.coverage);
        System.out.println("Faults" + (Servers.TRACKING ? ": " : ", without tracking: ") + run.faults);
        System.out.println("Timeline of the last minute: " + run.page.toUri());
        System.exit(passed ? 0 : 1);
    }

    private boolean passesRound(long seed, boolean last) throws IOException {
        String replay = "Seed " + seed + ". Replay: " + replayCommand(seed);
        System.out.println(replay);
        Path folder = Files.createTempDirectory("redislock-faults-");
        EmbeddedRedis.keepLogsIn(folder);
        Report report = Round.play(topology, seed, folder, ROUND);
        report.history().faults.stream().map(Fault::name).forEach(name -> faults.merge(name, 1, Integer::sum));
        all = all.plus(report.figures());
        coverage.add(report.history());

        String untested = last ? String.join("", untested()) : "";
        System.out.println(report + untested);
        Files.writeString(page, Timeline.page(report));
        boolean passed = report.checker().violations.isEmpty() && untested.isEmpty();
        if (!passed) {
            // The name is unique, so that a replay does not overwrite the evidence.
            Path kept = Files.createTempDirectory(Files.createDirectories(failedRounds),
                    "faults-" + topology.argument() + "-" + seed + "-");
            String where = "The history, the page and the logs: " + kept;
            copy(folder, kept);
            Files.copy(page, kept.resolve(page.getFileName()));
            Files.write(kept.resolve("report.txt"), List.of(replay, where, report + untested));
            System.out.println(where);
        }
        delete(folder);
        return passed;
    }

    private String replayCommand(long seed) {
        String server = System.getProperty("redislock.server", "");
        return "mvn -q -Pfaults verify -Dtopology=" + topology.argument() + " -Dseed=" + seed
                + (Servers.TRACKING ? "" : " -Dtracking=false")
                + (server.isEmpty() ? "" : " -Dredislock.server='" + server + "'");
    }

    private List<String> untested() {
        List<String> gaps = new ArrayList<>();
        coverage.untestedCases().forEach(missing -> gaps.add("There were no " + missing));
        if (all.handedOn() == 0 && topology != Topology.REDLOCK) { // which never does
            gaps.add("No lock was handed on within a process");
        }
        if (all.workedAfterCancel() == 0 || all.controlScripts() == 0) {
            gaps.add("No work outlived a cancel, or the control never worked");
        }
        return gaps.stream().map(gap -> "\n" + gap + ", so that was not tested.").toList();
    }

    private static void copy(Path from, Path to) throws IOException {
        try (Stream<Path> files = Files.walk(from)) {
            for (Path file : files.toList()) {
                Files.copy(file, to.resolve(from.relativize(file)), StandardCopyOption.REPLACE_EXISTING);
            }
        }
    }

    private static void delete(Path folder) throws IOException {
        try (Stream<Path> files = Files.walk(folder)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        }
    }
}
