package io.redislock.faults;

import io.redislock.faults.Event.Kind;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CancellationException;
import java.util.stream.IntStream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The main class of a process in which many callers use locks, as an application does, until its input ends. */
final class Client {

    private static final int CALLERS = 16;
    private static final Duration PULSE = Duration.ofMillis(100);

    /** The open loop: a call every so often, whether or not the earlier ones have ended. */
    private static final Duration ARRIVAL = Duration.ofMillis(10);

    /** What the process can be told on its input. A number follows each. */
    enum Order {
        /** Start this many calls at once. */
        SURGE,
        /** Connect anew, with round trips of this many milliseconds. */
        MOVE_AWAY,
        /** Keep the connections, with round trips of this many milliseconds. */
        ROUND_TRIP,
        /** Block an event loop from this {@link ThreadBlockingApplication.BlockingPlace}, by its ordinal. */
        BLOCK_LOOP,
        /** Let this many calls with slow subscribers end at once. */
        SLOW_SUBSCRIBERS,
        /** From now on, keep the shared schedulers and sleep in handlers. The number is the seed. */
        MISBEHAVE
    }

    private static volatile boolean stopping;
    private static volatile boolean surging;

    private Client() {
    }

    /**
     * Takes the topology, the folder of the history, its own name, the file of the numbers, whether to run an open loop
     * too, and the servers' URIs.
     */
    public static void main(String... args) throws IOException {
        Topology topology = Topology.valueOf(args[0]);
        try (Recorder recorder = new Recorder(Path.of(args[1]), args[2]);
                Redis redis = new Redis(topology, List.of(args).subList(5, args.length));
                AvailabilityProbes probes =
                        new AvailabilityProbes(AvailabilityProbes.acquisitionOf(redis.locks(), topology),
                        key -> script(redis, key), recorder)) {
            Calls calls = new Calls(redis.locks(), topology, recorder, new Ledger(Path.of(args[3])));
            LockKindCallers kinds = new LockKindCallers(redis.locks(), topology, recorder,
                    new SharedAccountsFile(Path.of(args[3] + ".bank")));
            WritingJobCallers jobs = new WritingJobCallers(redis.locks(), topology, recorder);
            ThreadBlockingApplication misbehavior = new ThreadBlockingApplication(redis.locks(), topology, recorder);
            pulse(timers(), () -> recorder.write(Kind.ALIVE, System.nanoTime()));
            pulse(redis.control.queryAllServers().then(timers()),
                    () -> recorder.write(Kind.ANSWERED, System.nanoTime()));
            IntStream.range(0, topology.isCluster() ? Calls.HOT_KEYS : 1)
                    .forEach(index -> probes.startProbing(Calls.KEYS + index));
            calls.arrival().block(); // loads the classes while the start still counts as a fault
            System.out.println("ready");
            Flux<Void> openLoop = !Boolean.parseBoolean(args[4]) ? Flux.empty()
                    : Flux.interval(ARRIVAL, CallerTimer.SCHEDULER)
                            .takeWhile(tick -> !stopping).flatMap(tick -> calls.arrival(), Integer.MAX_VALUE);
            var callers = Flux.range(0, CALLERS)
                    .flatMap(caller -> calls.one().repeat(() -> !stopping), CALLERS)
                    .mergeWith(calls.contended().repeat(() -> !stopping))
                    .mergeWith(kinds.callers().concatWith(jobs.callers())
                            .flatMap(caller -> caller.repeat(() -> !stopping)))
                    .mergeWith(openLoop.delaySubscription(warmUp(calls))).then().toFuture();
            obey(calls, redis.distance, misbehavior);
            stopping = true;
            Await.within(Await.PATIENCE, callers::isDone); // if not, the calls without an outcome tell
        }
    }

    /** A JVM that has compiled nothing yet falls behind an open loop, which would be blamed on the locks. */
    private static Mono<Void> warmUp(Calls calls) {
        return Flux.range(0, 100).takeWhile(call -> !stopping).concatMap(call -> calls.arrival(), 0).then();
    }

    /** Until the input ends. Confirms each order when it has been carried out. */
    private static void obey(Calls calls, LatencyInjector distance, ThreadBlockingApplication misbehavior) {
        Scanner orders = new Scanner(System.in, StandardCharsets.UTF_8);
        while (orders.hasNext()) {
            Order order = Order.valueOf(orders.next());
            int number = orders.nextInt();
            switch (order) {
                case SURGE -> {
                    surging = true;
                    var surge = Flux.range(0, number).flatMap(call -> calls.arrival(), number).then().toFuture();
                    Await.within(Await.PATIENCE, surge::isDone);
                    surging = false;
                }
                case MOVE_AWAY -> {
                    distance.setRoundTripMillis(number);
                    distance.disconnect();
                }
                case ROUND_TRIP -> distance.setRoundTripMillis(number);
                case BLOCK_LOOP ->
                        misbehavior.blockAnEventLoop(ThreadBlockingApplication.BlockingPlace.values()[number]);
                case SLOW_SUBSCRIBERS -> misbehavior.endCallsWithSlowSubscribers(number);
                case MISBEHAVE -> misbehavior.begin(number, () -> stopping);
            }
            System.out.println("done");
        }
    }

    /** During a surge the control proves nothing: the locks have a backlog, and it has none. */
    private static Mono<Void> script(Redis redis, String key) {
        return surging ? Mono.error(new CancellationException("surge")) : redis.control.runWriteScript(key);
    }

    /** Completes when all threads of the callers' timer have run: on a busy machine each may come late. */
    private static Mono<Void> timers() {
        return Flux.range(0, CallerTimer.THREAD_COUNT).flatMap(thread -> CallerTimer.delay(Duration.ZERO)).then();
    }

    private static void pulse(Mono<Void> sign, Runnable record) {
        record.run(); // so that a late first sign is a gap too
        CallerTimer.timeout(sign, Duration.ofSeconds(1)).doOnSuccess(done -> record.run())
                .onErrorComplete() // the missing line says so
                .then(CallerTimer.delay(PULSE)).repeat().subscribe();
    }
}
