package io.redislock.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Each run has a JVM of its own, because it replaces Reactor's schedulers. */
class SimulationTest {

    @TempDir
    Path directory;

    /** The runs on other versions of the libraries and of the JDK choose further seeds. */
    @Test
    void fixedSeedsBreakNoRule() throws Exception {
        assertNoRuleIsBroken(Long.getLong("redislock.firstSeed", 1), Integer.getInteger("redislock.seeds", 10));
    }

    @Test
    @Tag("slow")
    void furtherSeedsBreakNoRule() throws Exception {
        assertNoRuleIsBroken(11, 140);
    }

    @ParameterizedTest(name = "{1}")
    @CsvSource({
        "378282443243, a flight finds its value under the lock and loses the reply to its release",
        "1439, a failover loses the release of a lock that the replica has",
        "88000845, a lost release comes before hundreds of locks that the failover loses whole",
        "113000173, a Redlock reader that does not wait splits the votes of slow servers",
        "304081913719, a Redlock release waits behind a slow server's renewal",
        "150000008, a failover interrupts the last retry delay of a nested call",
        "150001480, a late reply brings a token from before a flush to a later call",
        "150021423, a nested call rides out a long failover after it has used some of its retries"})
    @Tag("slow")
    void rareRaceBreaksNoRule(String seed, String race) throws Exception {
        assertThat(simulate("seed=" + seed)).as(race).last().asString().endsWith(" 0 rules broken");
    }

    @Test
    @Tag("slow")
    void seedGivesTheSameTraceInAnotherJvmAndAfterOtherSeeds() throws Exception {
        List<String> alone = trace("seed=2", "seeds=19");

        assertThat(alone).hasSizeGreaterThan(10_000).anyMatch(line -> line.contains("FAULT"));
        List<String> afterAnother = trace("seed=1", "seeds=20");
        int offset = afterAnother.size() - alone.size();
        for (int line = 0; line < alone.size(); line++) {
            assertThat(afterAnother.get(offset + line)).isEqualTo(alone.get(line));
        }
    }

    private void assertNoRuleIsBroken(long firstSeed, int seeds) throws Exception {
        assertThat(simulate("seed=" + firstSeed, "seeds=" + seeds)).last().asString()
                .startsWith(seeds + " seeds").endsWith(" 0 rules broken");
    }

    private List<String> trace(String seed, String seeds) throws Exception {
        return simulate(seed, seeds, "only=MIXED", "trace=true").stream()
                .takeWhile(line -> !line.equals(Figures.HEADER)).toList();
    }

    private List<String> simulate(String... arguments) throws Exception {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        List<String> command = new ArrayList<>(List.of(java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
                "-cp", System.getProperty("java.class.path"), Simulation.class.getName()));
        command.addAll(List.of(arguments));
        Path output = directory.resolve("output");
        Process run = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(output.toFile()).start();
        try {
            assertThat(run.waitFor(5, TimeUnit.MINUTES)).as("the simulation ends").isTrue();
            assertThat(run.exitValue()).as("%s", Files.readString(output)).isZero();
            return Files.readAllLines(output);
        } finally {
            run.destroyForcibly();
        }
    }
}
