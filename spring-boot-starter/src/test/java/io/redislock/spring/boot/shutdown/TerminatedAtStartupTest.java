package io.redislock.spring.boot.shutdown;

import static io.redislock.spring.boot.shutdown.TerminatedAtStartupApplication.AWAITING_SIGNAL;
import static io.redislock.spring.boot.shutdown.TerminatedAtStartupApplication.FINISHED;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.spring.boot.shutdown.TerminatedAtStartupApplication.Step;
import io.redislock.testsupport.RedisServer;
import java.io.BufferedReader;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A JVM that gets SIGTERM while it starts finishes its locked work, and releases the lock. */
@Tag("slow")
class TerminatedAtStartupTest {

    private static final Duration TIME_TO_START_AND_EXIT = Duration.ofMinutes(2);

    private final List<Child> children = new ArrayList<>();

    private record Child(String key, Process process, FutureTask<String> output) {
    }

    @AfterEach
    void killChildren() {
        children.forEach(child -> child.process().destroyForcibly());
    }

    @ParameterizedTest(name = "the startup fails: {0}")
    @ValueSource(booleans = {false, true})
    void workOfEachStartupStepFinishes(boolean failing) throws Exception {
        for (Step step : Step.values()) {
            children.add(start(step, failing));
        }

        SoftAssertions softly = new SoftAssertions();
        try (RedisClient client = RedisClient.create(RedisServer.shared().uri())) {
            RedisCommands<String, String> redis = client.connect().sync();
            for (Child child : children) {
                String output = child.output().get(TIME_TO_START_AND_EXIT.toSeconds(), TimeUnit.SECONDS);
                softly.assertThat(output).as("output of %s", child.key()).contains(FINISHED);
                softly.assertThat(redis.exists(child.key())).as("keys named %s", child.key()).isZero();
            }
        }
        softly.assertAll();
    }

    private static Child start(Step step, boolean failing) throws IOException {
        String key = step + ":" + UUID.randomUUID();
        Process process = new ProcessBuilder(System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC", "-cp", System.getProperty("java.class.path"),
                TerminatedAtStartupApplication.class.getName(), "--step=" + step, "--failing=" + failing,
                "--key=" + key, "--redis=" + RedisServer.shared().uri(), "--redislock.drain-timeout=1m",
                "--redislock.command-timeout=1m").redirectErrorStream(true).start();
        FutureTask<String> output = new FutureTask<>(() -> terminateDuringWorkAndReadOutput(process));
        new Thread(output).start();
        return new Child(key, process, output);
    }

    private static String terminateDuringWorkAndReadOutput(Process process) throws IOException {
        StringBuilder output = new StringBuilder();
        try (BufferedReader lines = process.inputReader()) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                output.append(line).append('\n');
                if (line.contains(AWAITING_SIGNAL)) {
                    process.toHandle().destroy(); // Process.destroy() would also close the output.
                }
            }
        }
        return output.toString();
    }
}
