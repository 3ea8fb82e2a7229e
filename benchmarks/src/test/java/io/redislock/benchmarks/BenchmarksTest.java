package io.redislock.benchmarks;

import io.redislock.benchmarks.results.ResultFile;
import io.redislock.benchmarks.results.Row;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import static org.assertj.core.api.Assertions.assertThat;

class BenchmarksTest {

    @TempDir
    Path folder;

    private final ByteArrayOutputStream out = new ByteArrayOutputStream();
    private final ByteArrayOutputStream progress = new ByteArrayOutputStream();
    private final Benchmarks benchmarks = new Benchmarks(
            new PrintStream(out, true, StandardCharsets.UTF_8),
            new PrintStream(progress, true, StandardCharsets.UTF_8));

    @Test
    void aSuiteRunsOnItsOwnRedisAndItsResultsMakeAReport() {
        Path json = folder.resolve("results.json");
        assertThat(benchmarks.run("wakeup", "--seconds", "1", "--json", json.toString())).isZero();
        assertThat(ResultFile.read(json).rows())
                .allSatisfy(row -> assertThat(row.value()).isPositive())
                .extracting(Row::library)
                .contains("reactive-redis-lock", "redisson", "redisson-default", "spring-integration", "polling");
        assertThat(ResultFile.read(json).environment().redis()).isEqualTo("7.0.15");
        assertThat(ResultFile.read(json).environment().versions().values()).noneMatch(each -> each.contains("$"));
        assertThat(out.toString(StandardCharsets.UTF_8)).contains("p99");

        assertThat(benchmarks.run("report", json.toString(), "--out", folder.toString())).isZero();
        assertThat(folder.resolve("performance.md")).content().contains("## wakeup", "p50, 1 waiter", "was shortened");
        assertThat(folder.resolve("performance.svg")).exists();
    }

    @Test
    void oneOverloadScenarioRunsForOneLibrary() {
        assertThat(benchmarks.run("overload", "--only", "held-10000", "--only", "reactive-redis-lock",
                "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).contains("bytes/lock", " 0 of 100", " 0 keys")
                .doesNotContain("redisson", "frozen");
    }

    @Test
    void aFleetIsComparedWithTheFairLock() {
        String json = folder.resolve("results.json").toString();

        assertThat(benchmarks.run("fleet", "--only", "instances-8", "--seconds", "1", "--json", json)).isZero();
        assertThat(benchmarks.run("report", json, "--out", folder.toString())).isZero();

        assertThat(folder.resolve("performance.md")).content().contains("| redisson-fair |", "keys left",
                "relative grants, instances-8, loop", "worst wait, instances-8, random");
    }

    @Test
    void overheadIsComparedWithBareCommandsAndWithOneKey() {
        assertThat(benchmarks.run("overhead", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).hasLineCount(6).contains("of bare commands", "of 1 key");
    }

    @Test
    void aContextStartsWithAndWithoutTheAudit() {
        assertThat(benchmarks.run("startup", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).hasLineCount(3).contains("without the audit", "of without");
    }

    @Test
    void eachKindIsComparedWithRedisson() {
        assertThat(benchmarks.run("kinds", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).hasLineCount(12)
                .contains("64 permits", "8 permits", "readers", "two keys", "redisson");
    }

    @Test
    void threadsThatBlockAreComparedWithRedisson() {
        assertThat(benchmarks.run("blocking", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).hasLineCount(9).contains("64 in flight", "redisson-default");
    }

    @Test
    void workThatComputesIsComparedWithRedissonAndNoLock() {
        assertThat(benchmarks.run("computing", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).hasLineCount(45).contains("0.2 ms", "unlocked", "redisson");
    }

    @Test
    void requestsBesideAJobAreComparedWithRedisson() {
        assertThat(benchmarks.run("mixed", "--only", "pages-64", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).hasLineCount(22)
                .contains("own keys", "shared key", "p99", " 0 requests", "items/s", "peak threads", "redisson");
    }

    @Test
    void aLargeResponseIsComparedWithRedissonAndNoLock() {
        assertThat(benchmarks.run("json", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).contains("16 in flight", "of unlocked", "redisson");
    }

    @Test
    void waitingForAReplicaIsComparedWithTheOrdinaryLock() {
        assertThat(benchmarks.run("replicas", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).contains("ordinary", "replicas(1)",
                "replicated per permit cycle", "5 ms of work", "redisson", "replicated per renewal");
    }

    @Test
    void aStampedeOnThreeInstancesIsBuiltOnce() {
        assertThat(benchmarks.run("stampede", "--only", "instances-3", "--only", "reactive-redis-lock",
                "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).hasLineCount(3).contains("of a build", " 1 builds");
    }

    @Test
    void fourProcessesKeepACounterExactWithEachLibrary() {
        assertThat(benchmarks.run("counter", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).hasLineCount(16)
                .contains("worst wait", "reactive-redis-lock", "redisson", "polling");
    }

    @Test
    void anEndpointIsComparedWithItsUnlockedTwin() {
        assertThat(benchmarks.run("endpoint", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).hasLineCount(39)
                .contains("of unlocked", "p99", "50% of", "90% of", "reactive-redis-lock", "redisson");
    }

    @Test
    void aWarmJvmMeetsTwoFreezes() {
        assertThat(benchmarks.run("overload", "--only", "frozen", "--only", "reactive-redis-lock", "--seconds", "1"))
                .isZero();

        assertThat(out.toString(StandardCharsets.UTF_8))
                .contains("peak", "arrivals", "recovered, first", "recovered, second");
    }

    @Test
    void aSurgeMeetsBothLimits() {
        assertThat(benchmarks.run("overload", "--only", "surge", "--seconds", "1")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8))
                .contains("peak", "during, maxPending", "during, default", " 0 of 100");
    }

    @Test
    void helpPrintsTheUsageAndRunsNothing() {
        assertThat(benchmarks.run("--help")).isZero();
        assertThat(benchmarks.run("failover", "-h")).isZero();

        assertThat(out.toString(StandardCharsets.UTF_8)).startsWith("usage:").contains("uncontended");
        assertThat(progress.size()).isZero();
    }

    @Test
    void aMistakeIsExplainedWithTheUsage() {
        assertThat(benchmarks.run("nonsense")).isEqualTo(2);
        assertThat(progress.toString(StandardCharsets.UTF_8))
                .startsWith("there is no suite nonsense").contains("usage:").contains("uncontended");
        assertThat(out.size()).isZero();
    }
}
