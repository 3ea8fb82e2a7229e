package io.redislock.faults;

import io.redislock.testsupport.Await;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A JVM that runs {@link Client}. It ends by itself when this one does. */
final class ClientProcess {

    private final Process process;

    /** Starts it, and waits until it is connected. It has died if it could not connect. */
    ClientProcess(Path log, String... arguments) {
        // Small, and compiled quickly: several of them share a machine with the servers.
        List<String> command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
                "-cp", System.getProperty("java.class.path"), Client.class.getName()));
        command.addAll(List.of(arguments));
        try {
            process = new ProcessBuilder(command)
                    .redirectError(ProcessBuilder.Redirect.appendTo(log.toFile())).start();
            if (!"ready".equals(process.inputReader().readLine())) {
                kill();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    long pid() {
        return process.pid();
    }

    boolean isAlive() {
        return process.isAlive();
    }

    void kill() {
        process.destroyForcibly();
        Await.until("the client has died", () -> !process.isAlive());
    }

    /** Returns when the order has been carried out. A dead process ignores it. */
    void order(Client.Order order, int number) {
        if (!isAlive()) {
            return;
        }
        try {
            process.outputWriter().append(order + " " + number + "\n").flush();
            process.inputReader().readLine();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Lets its callers come to an end. */
    void stop() {
        try {
            process.getOutputStream().close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void awaitEnd() {
        try {
            if (!process.waitFor(3 * Await.PATIENCE.toSeconds(), TimeUnit.SECONDS)) {
                kill();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            kill();
        }
    }
}
