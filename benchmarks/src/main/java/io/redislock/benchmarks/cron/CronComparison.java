package io.redislock.benchmarks.cron;

import static io.redislock.benchmarks.cron.CronInstance.BY_HAND;
import static io.redislock.benchmarks.cron.CronInstance.PERIOD_MILLIS;

import io.redislock.testsupport.EmbeddedRedis;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.LongStream;

/** Runs three {@link CronInstance}s through a seeded series of disturbances, and counts the runs of each tick. */
public final class CronComparison {

    /** In the notation of the program {@code faketime}. The outer two differ by 30% of the period. */
    private static final List<String> CLOCKS = List.of("-0.3s", "+0s", "+0.3s");

    private enum Disturbance { BY_HAND, STALL, PAUSE, RESTART }

    private record Instance(Process process, CompletableFuture<Void> ready) {

        void send(String command) {
            new PrintStream(process.getOutputStream(), true, StandardCharsets.UTF_8).println(command);
        }

        /** The JVM is a child of {@code faketime}. */
        void terminate() throws InterruptedException {
            process.descendants().forEach(ProcessHandle::destroy);
            process.waitFor();
        }
    }

    private final Map<String, Integer> runs = new ConcurrentHashMap<>();
    private final Map<Disturbance, Integer> disturbances = new TreeMap<>();
    private final List<Instance> instances = new ArrayList<>();
    private final Random random = new Random(1);
    private final EmbeddedRedis redis;

    private CronComparison(EmbeddedRedis redis) {
        this.redis = redis;
    }

    /** @param arguments the number of ticks, 300 by default */
    public static void main(String[] arguments) throws IOException, InterruptedException {
        try (EmbeddedRedis redis = EmbeddedRedis.start()) {
            new CronComparison(redis).run(arguments.length == 0 ? 300 : Integer.parseInt(arguments[0]));
        }
    }

    private void run(int ticks) throws IOException, InterruptedException {
        for (String clock : CLOCKS) {
            instances.add(start(clock));
        }
        instances.forEach(instance -> instance.ready.join());
        long first = System.currentTimeMillis() / PERIOD_MILLIS + 2;
        while (System.currentTimeMillis() / PERIOD_MILLIS <= first + ticks) {
            Thread.sleep(PERIOD_MILLIS + random.nextLong(PERIOD_MILLIS));
            disturb(Disturbance.values()[random.nextInt(Disturbance.values().length)],
                    random.nextInt(instances.size()));
        }
        Thread.sleep(PERIOD_MILLIS);
        for (Instance instance : instances) {
            instance.terminate();
        }
        System.out.println(ticks + " ticks, " + disturbances);
        for (String library : List.of(CronInstance.OURS, CronInstance.SHEDLOCK)) {
            List<Integer> counts = LongStream.range(first, first + ticks)
                    .mapToObj(tick -> Math.min(2, runs.getOrDefault(library + " " + tick, 0))).toList();
            System.out.printf("%s: once %d, missed %d, repeated %d; runs by hand %d%n", library,
                    Collections.frequency(counts, 1), Collections.frequency(counts, 0),
                    Collections.frequency(counts, 2), runs.getOrDefault(library + " " + BY_HAND, 0));
        }
    }

    private void disturb(Disturbance kind, int index) throws IOException, InterruptedException {
        Instance instance = instances.get(index);
        // A rolling restart waits until all instances are up.
        if (!instance.ready.isDone()
                || kind == Disturbance.RESTART && !instances.stream().allMatch(other -> other.ready.isDone())) {
            return;
        }
        disturbances.merge(kind, 1, Integer::sum);
        switch (kind) {
            case BY_HAND -> instance.send(BY_HAND);
            case STALL -> instance.send(CronInstance.STALL);
            case PAUSE -> {
                redis.pause();
                Thread.sleep(PERIOD_MILLIS / 4 + random.nextLong(PERIOD_MILLIS * 13 / 20));
                redis.resume();
            }
            case RESTART -> {
                instance.terminate();
                instances.set(index, start(CLOCKS.get(index)));
            }
        }
    }

    private Instance start(String clock) throws IOException {
        ProcessBuilder command = new ProcessBuilder("faketime", "-m", "--exclude-monotonic", "-f", clock,
                System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
                System.getProperty("java.class.path"), CronInstance.class.getName(), "--redis=" + redis.uri());
        command.environment().put("FAKETIME_FORCE_MONOTONIC_FIX", "0"); // or the JVM's timed waits would spin
        Instance instance = new Instance(command.redirectErrorStream(true).start(), new CompletableFuture<>());
        new Thread(() -> instance.process.inputReader(StandardCharsets.UTF_8).lines().forEach(line -> {
            if (line.equals(CronInstance.READY)) {
                instance.ready.complete(null);
            } else if (line.startsWith(CronInstance.RUN)) {
                runs.merge(line.substring(CronInstance.RUN.length() + 1), 1, Integer::sum);
            } else if (line.matches(".*(WARN|ERROR).*")) {
                System.err.println(line);
            }
        })).start();
        return instance;
    }
}
