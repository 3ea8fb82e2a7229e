package io.redislock.reactor.waiting;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.Rounds;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledForJreRange;
import org.junit.jupiter.api.condition.JRE;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Calls pile up behind a paused Redis, in a JVM of 256 MB that has other uses for its heap. */
@Tag("slow")
class CrowdedHeapTest {

    /** A JVM with an almost full heap may collect garbage for minutes without running out of memory. */
    private static final int PATIENCE_MINUTES = 3;

    /** What {@link CrowdedHeapApplication} does. The bytes are those of each caller. */
    private record Load(int keptMegabytes, int deadMegabytes, int bursts, int calls, int garbageBytes, int keptBytes) {

        List<String> arguments() {
            return Stream.of(keptMegabytes, deadMegabytes, bursts, calls, garbageBytes, keptBytes)
                    .map(String::valueOf).toList();
        }
    }

    /** ZGC has one generation on JDK 17, and two on JDK 25. */
    static Stream<String> generationalCollectors() {
        return Stream.of("-XX:+UseZGC", "-XX:+UseShenandoahGC -XX:ShenandoahGCMode=generational");
    }

    @ParameterizedTest
    @ValueSource(strings = {"-XX:+UseG1GC", "-XX:+UseSerialGC", "-XX:+UseParallelGC"})
    void callsAreRefusedBeforeTheHeapRunsOut(String collector) throws Exception {
        Map<String, String> outcome = run(collector, 85, 0, 250_000);

        int served = Integer.parseInt(outcome.get("served"));
        assertThat(served).isGreaterThan(10_000);
        assertThat(outcome).containsEntry("refused", Integer.toString(250_000 - served))
                .containsEntry("later", Integer.toString(CrowdedHeapApplication.LATER_CALLS));
        assertThat(outcome.get("refusal")).contains("heap is nearly full", "-Xmx");
    }

    @Tag("thorough")
    @ParameterizedTest
    @ValueSource(strings = {"-XX:+UseZGC", "-XX:+UseShenandoahGC"})
    void concurrentCollectorsAreJudgedToo(String collector) throws Exception {
        callsAreRefusedBeforeTheHeapRunsOut(collector);
    }

    @Tag("thorough")
    @EnabledForJreRange(min = JRE.JAVA_25)
    @ParameterizedTest
    @MethodSource("generationalCollectors")
    void generationalCollectorsAreJudgedToo(String collector) throws Exception {
        callsAreRefusedBeforeTheHeapRunsOut(collector);
    }

    @Tag("thorough")
    @Test
    void whatCallersRetainIsNotTakenForGarbage() throws Exception {
        assertThat(run("-XX:+UseZGC", new Load(60, 0, 1, 50_000, 0, 4096)).get("refusal"))
                .contains("heap is nearly full");
    }

    @Tag("thorough")
    @Test
    void garbageThatIsMadeDuringACycleRefusesNothing() throws Exception {
        halfLiveHeapServesAllOf(4, "-XX:+UseZGC");
    }

    @Tag("thorough")
    @ParameterizedTest
    @ValueSource(strings = {"-XX:+UseShenandoahGC", "-XX:+UseG1GC", "-XX:+UseSerialGC", "-XX:+UseParallelGC"})
    void halfLiveHeapRefusesNothingAmidMuchGarbage(String collector) throws Exception {
        halfLiveHeapServesAllOf(Math.max(2, Rounds.of(4)), collector);
    }

    @Tag("thorough")
    @EnabledForJreRange(min = JRE.JAVA_25)
    @ParameterizedTest
    @MethodSource("generationalCollectors")
    void generationalCollectorsRefuseNothingAmidMuchGarbage(String collector) throws Exception {
        halfLiveHeapRefusesNothingAmidMuchGarbage(collector);
    }

    @Test
    void burstThatFitsIsServed() throws Exception {
        assertThat(run("-XX:+UseG1GC", 0, 0, 100_000)).containsEntry("served", "100000");
    }

    @Test
    void garbageInTheOldGenerationRefusesNothing() throws Exception {
        assertThat(run("-XX:+UseSerialGC", 0, 130, 80_000)).containsEntry("served", "80000");
    }

    @Test
    void dataThatDiedAfterTheLastFullCollectionRefusesNothing() throws Exception {
        assertThat(run("-XX:+UseSerialGC", 0, 200, 20_000)).containsEntry("served", "20000");
    }

    @Test
    void runtimeWithoutTheManagementModuleServesCalls() throws Exception {
        assertThat(run("--limit-modules=java.base,java.logging,java.naming,jdk.net,jdk.unsupported", 0, 0, 20_000))
                .containsEntry("served", "20000");
    }

    @Tag("thorough")
    @Test
    void runtimeWithoutTheDetailsOfCyclesServesCalls() throws Exception {
        String modules = "java.base,java.logging,java.management,java.naming,jdk.net,jdk.unsupported";

        assertThat(run("-XX:+UseZGC --limit-modules=" + modules, new Load(0, 0, 1, 30_000, 16_384, 0)))
                .containsEntry("served", "30000");
    }

    private static void halfLiveHeapServesAllOf(int bursts, String collector) throws Exception {
        assertThat(run(collector, new Load(60, 0, bursts, 30_000, 8192, 0)))
                .containsEntry("served", Integer.toString(bursts * 30_000));
    }

    private static Map<String, String> run(String options, int keptMegabytes, int deadMegabytes, int calls)
            throws IOException, InterruptedException {
        return run(options, new Load(keptMegabytes, deadMegabytes, 1, calls, 0, 0));
    }

    private static Map<String, String> run(String options, Load load) throws IOException, InterruptedException {
        try (EmbeddedRedis redis = EmbeddedRedis.start()) {
            List<String> command = new ArrayList<>(List.of(
                    Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                    "-Xmx256m", "-XX:+ExitOnOutOfMemoryError", "-XX:TieredStopAtLevel=1",
                    "-cp", System.getProperty("java.class.path")));
            command.addAll(List.of(options.split(" ")));
            command.addAll(List.of(CrowdedHeapApplication.class.getName(), redis.uri()));
            command.addAll(load.arguments());
            Process application = new ProcessBuilder(command).redirectErrorStream(true).start();
            // Through the handle, which leaves the output open to be read to its end.
            application.onExit().orTimeout(PATIENCE_MINUTES, TimeUnit.MINUTES)
                    .whenComplete((ended, late) -> application.toHandle().destroyForcibly());
            try {
                return serve(application, redis);
            } finally {
                application.destroyForcibly();
            }
        }
    }

    private static Map<String, String> serve(Process application, EmbeddedRedis redis) throws InterruptedException {
        Map<String, String> outcome = new HashMap<>();
        StringBuilder output = new StringBuilder();
        Scanner lines = new Scanner(application.getInputStream(), StandardCharsets.UTF_8);
        while (lines.hasNextLine()) {
            String line = lines.nextLine();
            output.append(line).append('\n');
            if (line.equals(CrowdedHeapApplication.PAUSE)) {
                redis.pause();
                new PrintStream(application.getOutputStream(), true, StandardCharsets.UTF_8).println();
            } else if (line.equals(CrowdedHeapApplication.RESUME)) {
                redis.resume();
            } else if (line.matches("[a-z]+=.*")) {
                outcome.put(line.split("=")[0], line.split("=", 2)[1]);
            }
        }
        assumeFalse(output.toString().contains("Could not create the Java Virtual Machine"), "a collector is missing");
        assertThat(application.waitFor()).as("exit status after:%n%s", output).isZero();
        assertThat(output).doesNotContain("NoClassDefFoundError");
        return outcome;
    }
}
