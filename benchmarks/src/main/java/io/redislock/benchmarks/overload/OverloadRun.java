package io.redislock.benchmarks.overload;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.Release;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Setting;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * One scenario for one library, with new servers and an {@link Application} in a JVM of 256 MB.
 *
 * @param release runs in place of this version, if given
 */
public record OverloadRun(Scenario scenario, LockLibrary library, @Nullable Release release) {

    /** The exit status of {@code -XX:+ExitOnOutOfMemoryError}. */
    private static final int OUT_OF_MEMORY = 3;
    /** A JVM with an almost full heap may collect garbage for minutes without running out of memory. */
    private static final int OVERTIME_SECONDS = 90;

    /** Adds the rows as they come. An application that runs out of memory or time is a result too. */
    public void measure(int seconds, Results results) {
        try (Servers servers = new Servers(scenario)) {
            Process application = start(seconds, servers);
            CompletableFuture<Process> exit =
                    application.onExit().orTimeout(scenario.duration(seconds) + OVERTIME_SECONDS, TimeUnit.SECONDS);
            // Through the handle, which leaves the output open to be read to its end.
            exit.whenComplete((ended, late) -> application.toHandle().destroyForcibly());
            try {
                boolean done = serve(application, servers, results);
                boolean timedOut = !done && exit.isCompletedExceptionally();
                boolean died = !done && !timedOut;
                if (died && exit.join().exitValue() != OUT_OF_MEMORY) {
                    throw new IllegalStateException(this + " ended with status " + application.exitValue());
                }
                results.add(row("out of memory", died ? 1 : 0, "of 1"));
                results.add(row("timed out", timedOut ? 1 : 0, "of 1"));
                results.add(row("keys left", servers.keysLeft(), "keys"));
            } finally {
                application.destroyForcibly();
            }
        } catch (IOException failure) {
            throw new UncheckedIOException("Could not run " + this, failure);
        }
    }

    private Process start(int seconds, Servers servers) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xmx256m", "-XX:+ExitOnOutOfMemoryError", "--enable-native-access=ALL-UNNAMED",
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
                "-cp", release == null ? System.getProperty("java.class.path") : release.classPath(),
                Application.class.getName(), scenario.name(), library.name(), Integer.toString(seconds)));
        command.addAll(servers.uris());
        return new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
    }

    /** Does what the application asks for. Returns whether it got to its end. */
    private boolean serve(Process application, Servers servers, Results results) {
        PrintStream answers = new PrintStream(application.getOutputStream(), true, StandardCharsets.UTF_8);
        Scanner lines = new Scanner(application.getInputStream(), StandardCharsets.UTF_8);
        while (lines.hasNextLine()) {
            String line = lines.nextLine();
            String[] fields = line.split("\t");
            switch (fields[0]) {
                case Application.RESULT -> results.add(row(fields[1], Double.parseDouble(fields[2]), fields[3]));
                case Application.FREEZE -> {
                    servers.freeze(Application.FROZEN_SECONDS);
                    answers.println(System.nanoTime());
                }
                case Application.SLOW_DOWN -> {
                    servers.slowDown();
                    answers.println();
                }
                case Application.DONE -> {
                    return true;
                }
                default -> System.err.println(line); // from the JVM itself
            }
        }
        return false;
    }

    private Row row(String measure, double value, String unit) {
        return new Row("overload", measure, release == null ? library.label() : release.label(),
                Setting.only(scenario.label()), value, unit, null, null);
    }
}
