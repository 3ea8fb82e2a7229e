package io.redislock.simulation;

import static io.redislock.simulation.EventLoop.MILLI;
import static io.redislock.simulation.EventLoop.NEVER;
import static io.redislock.simulation.EventLoop.SECOND;

import io.redislock.simulation.EventLoop.Lane;
import io.redislock.simulation.Scenario.Feature;
import io.redislock.simulation.Scenario.Shape;
import io.redislock.test.internal.ModelServer;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import reactor.core.publisher.Hooks;
import reactor.core.scheduler.Schedulers;

/** The run of one seed. It replaces Reactor's schedulers and hooks, so nothing else may run in its JVM. */
final class World {

    /** As Redis does by default. */
    static final long EXPIRY_CYCLE = 100 * MILLI;

    private static final long LONGEST_RUN = 600 * SECOND;

    final EventLoop loop = new EventLoop();
    final List<ModelServer> servers = new ArrayList<>();
    final List<Instance> instances = new ArrayList<>();
    final Cache cache = new Cache(this);
    final Failover failover = new Failover(this);
    final Scenario scenario;
    final History history;

    private final Dice dice;

    World(long seed) {
        this.dice = new Dice(seed);
        Dice additions = new Dice(~seed);
        this.scenario = Scenario.draw(dice).withFlights(additions).withFailovers(additions).withJitter(additions);
        this.history = new History(loop, scenario);
    }

    /** For a test that starts its own instances and calls. */
    World(long seed, Scenario scenario) {
        this.dice = new Dice(seed);
        this.scenario = scenario;
        this.history = new History(loop, scenario);
    }

    void run() {
        Schedulers.Snapshot real = MachineScheduler.install(loop);
        Hooks.onErrorDropped(this::thrown);
        try {
            start();
            loop.runFor(scenario.length());
            while (loop.now() < LONGEST_RUN && isBusy()) {
                loop.runFor(EXPIRY_CYCLE);
            }
            LeftoverRules leftovers = new LeftoverRules(this);
            leftovers.checkIdle();
            instances.forEach(instance -> instance.machine.after(0, Lane.APPLICATION, instance::close));
            leftovers.checkClosed();
            new SafetyRules(scenario, history).check();
            new CallRules(scenario, history).check();
            new WaitingRules(scenario, history).check();
            new FlightRules(scenario, history).check();
        } catch (RuntimeException | StackOverflowError failure) {
            thrown(failure);
        } finally {
            Hooks.resetOnErrorDropped();
            Schedulers.resetFrom(real);
        }
    }

    /** Whether the time for new calls is over. */
    boolean isOver() {
        return loop.now() >= scenario.length();
    }

    private void start() {
        for (int i = scenario.has(Feature.REDLOCK) ? 3 : 1; i > 0; i--) {
            servers.add(new ModelServer(() -> loop.now() / MILLI * MILLI));
        }
        expireKeys();
        int callers = (int) dice.between(1, 4);
        long pause = scenario.shape() != Shape.MIXED || dice.oneIn(5) ? 0
                : dice.between(scenario.work(), 4 * scenario.work() * callers * scenario.instances());
        for (int i = 0; i < scenario.instances(); i++) {
            instances.add(new Instance(this, i, dice.split()));
            new Workload(this, instances.get(i), dice.split()).start(callers, Math.min(pause, 3 * SECOND));
        }
        for (long i = scenario.faults().isEmpty() ? 0 : dice.between(1, 12); i > 0; i--) {
            Fault fault = dice.oneOf(List.copyOf(scenario.faults()));
            loop.at(dice.nextLong(scenario.length()), () -> fault.inject(this, dice, heldKey()));
        }
    }

    private String heldKey() {
        List<Call> working = history.calls.stream().filter(call -> call.wasGranted() && call.workEnded == NEVER)
                .toList();
        return working.isEmpty() ? Candidate.KEY : dice.oneOf(working).key();
    }

    private void expireKeys() {
        servers.forEach(ModelServer::expireKeys);
        loop.at(loop.now() + EXPIRY_CYCLE, this::expireKeys);
    }

    private boolean isBusy() {
        return !history.isCalm(loop.now(), loop.now()) || history.calls.stream().anyMatch(call ->
                !call.instance.machine.isDead() && call.claimEnded() + 2 * EXPIRY_CYCLE > loop.now());
    }

    private void thrown(Throwable failure) {
        history.violate(Rule.NOTHING_THROWN, loop.now(), (String) null, failure + Stream.of(failure.getStackTrace())
                .limit(8).map(frame -> "\n    at " + frame).collect(Collectors.joining()));
    }
}
