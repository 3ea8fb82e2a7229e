package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** A JVM that runs {@link Client}. It ends by itself when this one does, and is killed if it hangs. */
final class ClientProcess {

    /** A client waits twice for {@link Await#PATIENCE} at most, and no fault pauses it while it owes an answer. */
    private static final Duration HANG = Await.PATIENCE.multipliedBy(3);

    private final String name;
    private final Path log;
    private final Process process;
    private final boolean ready;
    private volatile Duration patience = HANG;
    private volatile boolean killed;
    private volatile boolean stopped;
    private volatile @Nullable Violation hang;

    /** Starts it, and waits until it is connected. It has died if it could not connect. */
    ClientProcess(Class<?> main, String name, Path folder, List<String> arguments) {
        this.name = name;
        this.log = folder.resolve(name + ".log");
        // Small, and compiled quickly: several of them share a machine with the servers.
        List<String> command = new ArrayList<>(List.of(jdkTool("java"),
                "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
                "-cp", System.getProperty("java.class.path"), main.getName()));
        command.addAll(arguments);
        try {
            process = new ProcessBuilder(command).redirectError(log.toFile()).start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        ready = awaitLine("ready", "start");
    }

    void setPatience(Duration patience) {
        this.patience = patience;
    }

    long pid() {
        return process.pid();
    }

    boolean isAlive() {
        return process.isAlive();
    }

    void kill() {
        killed |= isAlive();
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
            awaitLine("done", "carry out " + order);
        } catch (IOException dying) {
            awaitEnd();
        }
    }

    /** Lets its callers come to an end. */
    void stop() {
        stopped |= isAlive();
        try {
            process.getOutputStream().close();
        } catch (IOException dying) {
            awaitEnd();
        }
    }

    void awaitEnd() {
        killUnlessDone(process.onExit(), "end");
    }

    /** What it has done that no fault explains. It must have ended. */
    List<Violation> violations() throws IOException {
        String logged = new String(Files.readAllBytes(log), StandardCharsets.UTF_8);
        List<Violation> found = new ArrayList<>(LogCheck.findViolations(name, logged));
        // The servers may still be recovering from the last fault.
        boolean couldNotConnect = !ready && logged.contains("Exception in thread \"main\" io.lettuce.core.Redis");
        boolean endedInOrder = stopped && process.exitValue() == 0;
        if (hang != null) {
            found.add(hang);
        } else if (!killed && !couldNotConnect && !endedInOrder) {
            found.add(Violation.of(Rule.NO_CRASH, name + " crashed with exit code " + process.exitValue()));
        }
        return found;
    }

    /** Returns false if the process has ended instead. */
    private boolean awaitLine(String expected, String task) {
        CompletableFuture<Boolean> printed = CompletableFuture
                .supplyAsync(() -> process.inputReader().lines().anyMatch(expected::equals),
                        reader -> new Thread(reader, name).start())
                .exceptionally(closed -> false);
        killUnlessDone(printed, task);
        if (!printed.join()) {
            awaitEnd();
        }
        return printed.join();
    }

    private void killUnlessDone(CompletableFuture<?> done, String task) {
        if (!isDoneWithin(patience, done)) {
            hang = Violation.of(Rule.NO_HANG,
                    name + " hung: it did not " + task + " within " + patience.toSeconds() + " s");
            try {
                dumpThreads();
            } finally {
                kill();
            }
        }
    }

    private void dumpThreads() {
        try {
            Process jstack = new ProcessBuilder(jdkTool("jstack"), Long.toString(pid())).redirectErrorStream(true)
                    .redirectOutput(log.resolveSibling(name + ".threads").toFile()).start();
            if (!isDoneWithin(Await.PATIENCE, jstack.onExit())) {
                jstack.destroyForcibly();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static boolean isDoneWithin(Duration limit, CompletableFuture<?> future) {
        return future.thenApply(done -> true).completeOnTimeout(false, limit.toMillis(), TimeUnit.MILLISECONDS).join();
    }

    private static String jdkTool(String name) {
        return Path.of(System.getProperty("java.home"), "bin", name).toString();
    }
}
