package io.redislock.benchmarks.cron;

import static io.redislock.benchmarks.cron.CronInstance.PERIOD_MILLIS;

import io.redislock.benchmarks.cron.CronInstance.Library;
import io.redislock.benchmarks.cron.CronServers.Topology;
import io.redislock.testsupport.ProcessSignal;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.LongPredicate;
import java.util.stream.LongStream;

/** Runs three {@link CronInstance}s through a seeded series of disturbances, and counts the runs of each tick. */
public final class CronComparison {

    /** Each round of restarts switches to the other text. */
    private static final List<String> CRONS = List.of("*/5 * * * * *", "0/5 * * * * ?");
    private static final int INSTANCES = 3;
    private static final int STANDBY = 2;

    private enum Disturbance { RESTART, KILL_WINNER, PAUSE_WINNER, PAUSE_REDIS }

    private record Instance(Process process, String cron, CompletableFuture<Void> ready) {

        void send(String command) {
            new PrintStream(process.getOutputStream(), true, StandardCharsets.UTF_8).println(command);
        }

        /** Unlike the process itself, its handle leaves the output open. */
        void terminate() {
            process.toHandle().destroy();
            process.onExit().join();
        }
    }

    private final Map<Long, Integer> runs = new ConcurrentHashMap<>();
    private final Set<Long> countedAsMissed = ConcurrentHashMap.newKeySet();
    private final Set<Long> duringPauseOfRedis = new HashSet<>();
    private final BlockingQueue<Integer> heldUp = new LinkedBlockingQueue<>();
    private final Map<Disturbance, Integer> disturbances = new TreeMap<>();
    private final List<Instance> instances = new ArrayList<>();
    private final Random random = new Random(1);
    private final Library library;
    private final Topology topology;
    private final CronServers redis;

    private CronComparison(Library library, Topology topology, CronServers redis) {
        this.library = library;
        this.topology = topology;
        this.redis = redis;
    }

    /** @param arguments a {@link Library}, a {@link Topology}, and the number of ticks, 100 by default */
    public static void main(String[] arguments) throws IOException, InterruptedException {
        Library library = Library.valueOf(arguments[0].toUpperCase(Locale.ROOT));
        Topology topology = Topology.valueOf(arguments[1].toUpperCase(Locale.ROOT));
        if (library == Library.SHEDLOCK && topology == Topology.REDLOCK) {
            throw new IllegalArgumentException("ShedLock has no provider for Redlock");
        }
        try (CronServers redis = CronServers.start(topology)) {
            new CronComparison(library, topology, redis)
                    .run(arguments.length > 2 ? Integer.parseInt(arguments[2]) : 100);
        }
    }

    private void run(int ticks) throws IOException, InterruptedException {
        for (int index = 0; index < INSTANCES; index++) {
            instances.add(start(index, CRONS.get(0)));
        }
        instances.forEach(instance -> instance.ready.join());
        long first = presentTick() + 2;
        for (int round = 0; presentTick() + 2 < first + ticks; round++) {
            sleepUntil((presentTick() + 2) * PERIOD_MILLIS - 1000);
            Disturbance kind = Disturbance.values()[round % Disturbance.values().length];
            System.err.println("Tick " + (presentTick() + 1) + ": " + kind);
            disturb(kind, disturbances.merge(kind, 1, Integer::sum) - 1);
            instances.forEach(instance -> instance.ready.join());
        }
        sleepUntil((first + ticks + 1) * PERIOD_MILLIS);
        instances.forEach(Instance::terminate);
        report(first, ticks);
    }

    private void report(long first, int ticks) {
        LongPredicate missed = tick -> !runs.containsKey(tick);
        System.out.println(library + " on " + topology + ", " + ticks + " ticks, " + disturbances);
        new TreeMap<>(Map.<String, LongPredicate>of(
                "once", tick -> runs.getOrDefault(tick, 0) == 1,
                "repeated", tick -> runs.getOrDefault(tick, 0) > 1,
                "missed while Redis paused", missed.and(duringPauseOfRedis::contains),
                "missed otherwise", missed.and(tick -> !duringPauseOfRedis.contains(tick)),
                "missed and counted", missed.and(countedAsMissed::contains),
                "run but counted as missed", missed.negate().and(countedAsMissed::contains)))
                .forEach((name, test) -> System.out.println(
                        name + ": " + LongStream.range(first, first + ticks).filter(test).count()));
        System.err.println("Missed: " + LongStream.range(first, first + ticks).filter(missed).boxed().toList());
    }

    /** Call this a second before a tick. */
    private void disturb(Disturbance kind, int earlier) throws IOException, InterruptedException {
        switch (kind) {
            case RESTART -> {
                int index = earlier % INSTANCES;
                Thread.sleep(700 + random.nextLong(500));
                instances.get(index).terminate();
                instances.set(index, start(index, CRONS.get((earlier / INSTANCES + 1) % CRONS.size())));
            }
            case KILL_WINNER -> {
                int index = holdUpWinner();
                Instance winner = instances.get(index);
                winner.process.toHandle().destroyForcibly();
                winner.process.waitFor();
                letOthersGo();
                instances.set(index, start(index, winner.cron));
            }
            case PAUSE_WINNER -> {
                long pid = instances.get(holdUpWinner()).process.pid();
                ProcessSignal.stop(pid);
                letOthersGo();
                Thread.sleep(2000 + random.nextLong(5000));
                ProcessSignal.proceed(pid);
            }
            case PAUSE_REDIS -> pauseRedis();
        }
    }

    private int holdUpWinner() throws InterruptedException {
        heldUp.clear();
        instances.forEach(instance -> instance.send(CronInstance.HOLD_UP));
        Integer winner = heldUp.poll(10 * PERIOD_MILLIS, TimeUnit.MILLISECONDS);
        if (winner == null) {
            throw new IllegalStateException("No instance has won any of ten ticks");
        }
        return winner;
    }

    /** On a busy machine, a winner can be stopped too late for a takeover before the next tick. */
    private void letOthersGo() {
        instances.forEach(instance -> instance.send("go"));
        System.err.println("The winner was stopped " + System.currentTimeMillis() % PERIOD_MILLIS + " ms after a tick");
    }

    private void pauseRedis() throws InterruptedException {
        Thread.sleep(700 + random.nextLong(500));
        long millis = 500 + random.nextLong(7500);
        List<RedisServer> servers = new ArrayList<>(redis.primaries().get());
        Random choice = new Random(random.nextLong()); // so the later draws are the same for each topology
        Collections.shuffle(servers, choice);
        List<RedisServer> paused = servers.subList(0, 1 + choice.nextInt(servers.size()));
        long from = presentTick();
        paused.forEach(RedisServer::pause);
        Thread.sleep(millis);
        paused.forEach(RedisServer::resume);
        LongStream.rangeClosed(from, presentTick()).forEach(duringPauseOfRedis::add);
    }

    private Instance start(int index, String cron) throws IOException {
        Process process = new ProcessBuilder(System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC", "-Xmx128m", "-cp", System.getProperty("java.class.path"), "-Dcron=" + cron,
                "-Dstandby=" + (index == STANDBY), "-Dtopology=" + topology,
                "-Dredis=" + String.join(" ", redis.uris()), CronInstance.class.getName(), library.name())
                .redirectErrorStream(true).start();
        Instance instance = new Instance(process, cron, new CompletableFuture<>());
        process.onExit().thenRun(() -> instance.ready.completeExceptionally(new IOException("The instance has ended")));
        Thread reader = new Thread(() -> process.inputReader(StandardCharsets.UTF_8).lines().forEach(line -> {
            if (line.equals(CronInstance.READY)) {
                instance.ready.complete(null);
            } else if (line.equals(CronInstance.HELD_UP)) {
                heldUp.add(index);
            } else if (line.startsWith(CronInstance.RUN)) {
                runs.merge(Long.valueOf(line.substring(CronInstance.RUN.length())), 1, Integer::sum);
            } else if (line.startsWith(CronInstance.MISSED)) {
                countedAsMissed.add(Long.valueOf(line.substring(CronInstance.MISSED.length())));
            } else if (line.matches(".*(WARN|ERROR|Exception).*")) {
                System.err.println("Instance " + index + ": " + line);
            }
        }));
        reader.setDaemon(true);
        reader.start();
        return instance;
    }

    private static long presentTick() {
        return System.currentTimeMillis() / PERIOD_MILLIS;
    }

    private static void sleepUntil(long epochMillis) throws InterruptedException {
        Thread.sleep(Math.max(0, epochMillis - System.currentTimeMillis()));
    }
}
