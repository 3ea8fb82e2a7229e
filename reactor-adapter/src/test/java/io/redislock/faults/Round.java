package io.redislock.faults;

import io.lettuce.core.RedisException;
import io.redislock.faults.Checker.Violation;
import io.redislock.faults.Event.Kind;
import io.redislock.faults.Servers.Scenario;
import io.redislock.internal.protocol.HolderNote;
import io.redislock.testsupport.ProcessSignal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;

/** Processes that use locks on new servers, while faults come in bursts. Between them all must work. */
final class Round implements AutoCloseable {

    private static final String HISTORY = "history";
    private static final int CLIENTS = 3;
    /** The client that keeps the shared schedulers and sleeps in handlers, during all faults and between them. */
    private static final int MISBEHAVING = 1;
    private static final int LONGEST_BURST = 4;
    private static final int SURGE = 2 * Redis.MAX_PENDING;
    /** A command that comes late can leave a key for one expiry, and a dead process can block a queue for 3 s. */
    static final Duration RECOVERY = Calls.LONGEST_EXPIRY.plusSeconds(1);
    private static final Duration CALM = RECOVERY.plusSeconds(3);

    static final String OTHER_OWNERS = "other servers have the locks";

    private static final Duration LOOK = Duration.ofMillis(500);

    private static final CompletableFuture<Void> NONE = CompletableFuture.completedFuture(null);

    private final Topology topology;
    private final Random random;
    private final Path folder;
    private final Path history;
    private final Recorder recorder;
    private final Servers servers;
    private final Map<Integer, ClientProcess> clients = new ConcurrentHashMap<>();
    /** Also those that were replaced. */
    private final List<ClientProcess> everStarted = new CopyOnWriteArrayList<>();
    private final AtomicBoolean over = new AtomicBoolean();
    private final AtomicInteger started = new AtomicInteger();
    private final ReplacedPrimaryCheck deposed = new ReplacedPrimaryCheck();
    private int played;

    private Round(Topology topology, long seed, Path folder) throws IOException {
        this.topology = topology;
        this.random = new Random(seed);
        this.folder = folder;
        this.history = Files.createDirectory(folder.resolve(HISTORY));
        this.recorder = new Recorder(history, "faults");
        this.servers = topology.start();
    }

    /** Leaves the history and the clients' logs in the folder. A round that breaks off is checked as far as it got. */
    static Report play(Topology topology, long seed, Path folder, Duration time) throws IOException {
        List<Violation> unexpected = new ArrayList<>();
        List<ClientProcess> clients = List.of();
        try (Round round = new Round(topology, seed, folder)) {
            clients = round.everStarted;
            round.run(time);
        } catch (RuntimeException | AssertionError failure) {
            failure.printStackTrace();
            unexpected.add(Violation.of(Rule.ROUND_COMPLETES, "The round broke off: " + failure));
        }
        for (ClientProcess client : clients) {
            unexpected.addAll(client.violations());
        }
        History history = History.read(folder.resolve(HISTORY));
        Checker checker = new Checker(history, RECOVERY);
        checker.violations.addAll(unexpected);
        return new Report(topology, seed, history, checker);
    }

    private void run(Duration time) {
        startMissing();
        CompletableFuture<Void> watch = CompletableFuture.runAsync(this::watch);
        List<Scenario> ofServers = servers.scenarios();
        List<Scenario> ofClients = scenariosOfClients();
        long end = System.nanoTime() + time.toNanos();
        while (end - System.nanoTime() > 0) {
            for (int left = 1 + random.nextInt(LONGEST_BURST); left > 0; left--) {
                int victim = random.nextInt(10); // a client twice, a server seven times, and once both
                CompletableFuture.allOf(victim < 3 ? begin(any(ofClients)) : NONE,
                        victim > 1 ? begin(any(ofServers)) : NONE).join();
            }
            startMissing();
            Servers.pause(CALM);
        }
        begin(blockedLoops()).join(); // once without another fault, which would excuse the victims
        clients.values().forEach(ClientProcess::stop);
        clients.values().forEach(ClientProcess::awaitEnd);
        Servers.pause(RECOVERY.plusSeconds(1)); // by then no key may be left
        over.set(true);
        watch.join();
    }

    /** Their start counts as a fault, because the first calls of a JVM take long. */
    private void startMissing() {
        CompletableFuture.allOf(IntStream.range(0, CLIENTS).filter(this::isMissing).mapToObj(client -> {
            List<String> uris = servers.uris(client);
            return begin(new Scenario("client starts", false, random -> {
                for (int tries = 0; isMissing(client); tries++) {
                    if (tries == 5) {
                        throw new IllegalStateException("A client does not start");
                    }
                    clients.put(client, start(client == 0, uris));
                }
                clients.get(client).order(Client.Order.ROUND_TRIP, usualRoundTrip(client));
                if (client == MISBEHAVING) {
                    clients.get(client).order(Client.Order.MISBEHAVE, random.nextInt(1_000_000));
                }
            }));
        }).toArray(CompletableFuture<?>[]::new)).join();
    }

    /** In milliseconds. One client is farther away, so that it loses each race for a lock. */
    private static int usualRoundTrip(int client) {
        return client == CLIENTS - 1 ? 15 : 0;
    }

    private boolean isMissing(int client) {
        return !clients.containsKey(client) || !clients.get(client).isAlive();
    }

    private ClientProcess start(boolean openLoop, List<String> uris) {
        String name = "client-" + started.incrementAndGet();
        List<String> arguments = new ArrayList<>(List.of(topology.name(), history.toString(), name,
                folder.resolve("numbers").toString(), String.valueOf(openLoop)));
        arguments.addAll(uris);
        ClientProcess client = new ClientProcess(Client.class, name, folder, arguments);
        everStarted.add(client);
        return client;
    }

    private Scenario any(List<Scenario> scenarios) {
        return scenarios.get(random.nextInt(scenarios.size()));
    }

    private CompletableFuture<Void> begin(Scenario scenario) {
        int number = ++played;
        Random own = new Random(random.nextLong()); // so that those that run at the same time are repeatable
        return CompletableFuture.runAsync(() -> {
            record(Kind.FAULT, System.nanoTime(), number, scenario);
            scenario.action().accept(own);
            record(Kind.OVER, System.nanoTime(), number, scenario);
        });
    }

    private void record(Kind kind, long nanos, long number, Scenario scenario) {
        recorder.write(new Event("", nanos, kind, number, Event.NOTHING, scenario.losesLocks() ? 1 : 0,
                scenario.name()));
    }

    private List<Scenario> scenariosOfClients() {
        return List.of(
                new Scenario("client stands still", false, random -> {
                    ClientProcess client = clients.get(random.nextInt(CLIENTS));
                    if (client.isAlive()) {
                        ProcessSignal.stop(client.pid());
                        Servers.pause(random, (int) Calls.LONGEST_EXPIRY.toMillis() * 2);
                        ProcessSignal.proceed(client.pid());
                    }
                }),
                new Scenario("calls surge", false,
                        random -> clients.get(random.nextInt(CLIENTS)).order(Client.Order.SURGE, SURGE)),
                new Scenario("long round trips", false, this::longRoundTrips),
                blockedLoops(),
                new Scenario("client dies", false, random -> clients.get(random.nextInt(CLIENTS)).kill()));
    }

    private Scenario blockedLoops() {
        return new Scenario(NeedlessFailureCheck.BLOCKED_LOOP_FAULT, false, random -> {
            ClientProcess client = clients.get(random.nextInt(CLIENTS));
            client.order(Client.Order.BLOCK_LOOP,
                    random.nextInt(ThreadBlockingApplication.BlockingPlace.values().length));
            client.order(Client.Order.SLOW_SUBSCRIBERS, Redis.MAX_PENDING / 4);
        });
    }

    /** Lasts for enough round trips to connect, and then to show one of the {@link NeedlessOutageCheck}. */
    private void longRoundTrips(Random random) {
        int index = random.nextInt(CLIENTS);
        ClientProcess client = clients.get(index);
        Duration roundTrip = random.nextBoolean() ? LatencyInjector.MAX_ROUND_TRIP : AvailabilityProbes.CONTROL_PERIOD;
        client.order(Client.Order.MOVE_AWAY, (int) roundTrip.toMillis());
        Servers.pause(roundTrip.multipliedBy(20));
        client.order(Client.Order.ROUND_TRIP, usualRoundTrip(index));
    }

    /** Records which keys there are, and when locks may have been lost because other servers have them. */
    private void watch() {
        Scenario otherOwners = new Scenario(OTHER_OWNERS, !topology.waitsForReplicas(), none -> { });
        String owners = servers.owners();
        long settled = System.nanoTime();
        boolean changing = false;
        while (!over.get()) {
            Servers.pause(LOOK);
            long before = System.nanoTime();
            String now = servers.owners();
            boolean changed = now.isEmpty() || !now.equals(owners);
            if (changed != changing) {
                record(changed ? Kind.FAULT : Kind.OVER, changed ? settled : before, 0, otherOwners);
                changing = changed;
            }
            owners = now;
            settled = before;
            look();
        }
    }

    private void look() {
        long before = System.nanoTime();
        try {
            List<String> keys = servers.keys().stream().filter(key -> !key.contains(HolderNote.KEY_INFIX)).toList();
            long now = System.nanoTime();
            keys.forEach(key -> recorder.write(new Event("", now, Kind.SEEN, 0, key, before, Event.NOTHING)));
            deposed.findNewKey(servers.deposed()).ifPresent(recorder::write);
        } catch (RedisException away) {
            // It is looked again soon.
        }
    }

    @Override
    public void close() throws IOException {
        over.set(true);
        recorder.close();
        clients.values().stream().filter(ClientProcess::isAlive).forEach(ClientProcess::kill);
        servers.close();
    }
}
