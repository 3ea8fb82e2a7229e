package io.redislock.spring.boot.shutdown;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.ScanArgs;
import io.lettuce.core.ScanIterator;
import io.redislock.spring.boot.shutdown.DrainBoundsApplication.Scenario;
import io.redislock.testsupport.RedisServer;
import java.io.BufferedReader;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** How long a JVM takes to exit after SIGTERM, and which work finishes. It leaves no key, unless work may go on. */
@Tag("slow")
class DrainBoundsTest {

    private final List<String> output = new ArrayList<>();

    @Test
    void endlessStreamsGetAPartOfTheDrainAndTheirMessagesFinish() throws IOException {
        assertThat(terminate(Scenario.ENDLESS_STREAMS)).isBetween(Duration.ofSeconds(4), Duration.ofSeconds(15));

        assertThat(Collections.frequency(output, "Finished: message")).isGreaterThan(5)
                .isEqualTo(Collections.frequency(output, "Begun: message"));
    }

    @Test
    void keyUnderReactorsUsingWhenIsLeftToExpire() throws IOException {
        assertThat(terminate(Scenario.UNSTOPPABLE)).isBetween(Duration.ofSeconds(9), Duration.ofSeconds(20));

        assertThat(output).anyMatch(line -> line.contains("Closing leaves the lock \"relay\" to expire"));
    }

    @Test
    void paymentCronRunAndStreamThatFinishesOnCancelGetAllOfIt() throws IOException {
        terminate(Scenario.LONG_WORK, "--cron=* * * * * *");

        assertThat(output).contains("Finished: payment", "Finished: export", "Finished: cron");
    }

    @Test
    void chosenTimeoutAppliesToStreams() throws IOException {
        terminate(Scenario.CHOSEN_TIMEOUT, "--redislock.drain-timeout=10s");

        assertThat(output).contains("Finished: export");
    }

    @Test
    void timeThatSpringHasTakenCounts() throws IOException {
        assertThat(terminate(Scenario.SLOW_SPRING)).isBetween(Duration.ofSeconds(19), Duration.ofSeconds(30));
    }

    private Duration terminate(Scenario scenario, String... arguments) throws IOException {
        String prefix = UUID.randomUUID() + ":";
        List<String> command = new ArrayList<>(List.of(System.getProperty("java.home") + "/bin/java",
                "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", System.getProperty("java.class.path"),
                DrainBoundsApplication.class.getName(), "--scenario=" + scenario, "--redislock.key-prefix=" + prefix,
                "--redis=" + RedisServer.shared().uri()));
        command.addAll(List.of(arguments));
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        long signalledNanos = 0;
        try (BufferedReader lines = process.inputReader();
                RedisClient client = RedisClient.create(RedisServer.shared().uri())) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                output.add(line);
                if (line.equals(DrainBoundsApplication.AWAITING_SIGNAL)) {
                    signalledNanos = System.nanoTime();
                    process.toHandle().destroy(); // Process.destroy() would also close the output.
                }
            }
            Duration took = Duration.ofNanos(System.nanoTime() - signalledNanos);
            assertThat(output).contains(DrainBoundsApplication.AWAITING_SIGNAL);
            assertThat(ScanIterator.scan(client.connect().sync(), new ScanArgs().match(prefix + "*").limit(1000))
                    .stream().toList())
                    .isEqualTo(scenario == Scenario.UNSTOPPABLE ? List.of(prefix + "relay") : List.of());
            return took;
        } finally {
            process.destroyForcibly();
        }
    }
}
