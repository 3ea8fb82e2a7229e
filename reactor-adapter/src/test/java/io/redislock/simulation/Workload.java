package io.redislock.simulation;

import static io.redislock.simulation.EventLoop.MILLI;
import static io.redislock.simulation.EventLoop.NEVER;
import static io.redislock.simulation.EventLoop.SECOND;

import io.redislock.LockOptions;
import io.redislock.simulation.Call.Form;
import io.redislock.simulation.EventLoop.Lane;
import io.redislock.simulation.Scenario.Feature;
import io.redislock.simulation.Scenario.Shape;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import reactor.core.publisher.Mono;

/** Decides when the application in one instance makes calls, campaigns and closes. */
final class Workload {

    /** More than the window admits at first. */
    private static final int SURGE = 700;

    private final World world;
    private final Scenario scenario;
    private final Instance instance;
    private final Dice dice;
    private final CallDice draw;

    Workload(World world, Instance instance, Dice dice) {
        this.world = world;
        this.scenario = world.scenario;
        this.instance = instance;
        this.dice = dice;
        this.draw = new CallDice(scenario, dice);
    }

    /** @param pause the longest time between the calls of one caller */
    void start(int callers, long pause) {
        if (!instance.queues && scenario.has(Feature.POLLING)) {
            LockOptions options = LockOptions.defaults().expiry(scenario.expiry());
            loop(() -> new Call(instance, Form.TAKE, List.of("lock0"), options, null), pause + scenario.work());
            return;
        }
        for (int i = 0; i < callers; i++) {
            loop(() -> draw.call(instance, null), pause);
        }
        for (int i = scenario.has(Feature.FLIGHTS) ? dice.nextInt(2, 6) : 0; i > 0; i--) {
            loop(() -> draw.flight(instance), 2 * scenario.work());
        }
        if (draw.sometimes(Feature.FRESH_KEYS)) {
            loop(() -> draw.call(instance, instance + "-" + world.loop.now() / SECOND, null), pause);
        }
        if (scenario.has(Feature.LEADERS) && !dice.oneIn(4)) {
            within(SECOND, () -> new Candidate(world, instance, dice.split()).campaign().subscribe());
        }
        if (scenario.has(Feature.SURGE) && dice.oneIn(scenario.instances())) {
            Caller caller = new Caller(world, instance, dice.split());
            within(scenario.length(), () -> IntStream.range(0, SURGE)
                    .forEach(i -> caller.make(draw.call(instance, "surge" + i, null)).subscribe()));
        }
        if (scenario.losesData() && dice.oneIn(scenario.instances())) {
            shareForTheWholeRun(draw.key());
        }
        if (draw.sometimes(Feature.CLOSING)) {
            within(scenario.length(), instance::close);
        }
    }

    /** A holder's checks slow down while others come and go, so only such work shows how late it learns of a loss. */
    private void shareForTheWholeRun(String key) {
        Caller caller = new Caller(world, instance, dice.split());
        for (int i = dice.nextInt(1, 3); i > 0; i--) {
            Call call = draw.call(instance, key, null);
            call.lasting = !call.isExclusive();
            within(SECOND, () -> caller.make(call).subscribe());
        }
    }

    private void loop(Supplier<Call> calls, long pause) {
        Caller caller = new Caller(world, instance, dice.split());
        Mono<Void> once = Mono.defer(() -> {
            Call call = calls.get();
            return caller.make(call).then(Mono.defer(() -> caller.sleep(rest(call, pause))));
        });
        within(scenario.shape() == Shape.MIXED ? SECOND : 10 * MILLI,
                () -> once.repeat(() -> !world.isOver() && instance.closed == NEVER).subscribe());
    }

    /** Computing takes no simulated time, so a caller that is turned away must not come back at once. */
    private long rest(Call last, long pause) {
        return dice.nextLong(pause + 1) + (last.wasGranted() ? 0 : dice.between(MILLI, 200 * MILLI));
    }

    private void within(long nanos, Runnable action) {
        instance.machine.after(dice.nextLong(nanos), Lane.APPLICATION, action);
    }
}
