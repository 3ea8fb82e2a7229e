package io.redislock.simulation;

import static io.redislock.simulation.EventLoop.MILLI;
import static io.redislock.simulation.EventLoop.NEVER;
import static io.redislock.simulation.EventLoop.SECOND;

import io.redislock.internal.protocol.HolderNote;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.LocksInUse;
import io.redislock.reactor.internal.overload.Window;
import io.redislock.reactor.internal.overload.Windowed;
import io.redislock.simulation.EventLoop.Lane;
import io.redislock.simulation.Scenario.Feature;
import io.redislock.test.internal.ModelServer;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.assertj.core.util.introspection.FieldSupport;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Checks that nothing stays behind, in the instances or in Redis. */
final class LeftoverRules {

    private final World world;
    private final History history;
    private final List<Instance> alive;

    LeftoverRules(World world) {
        this.world = world;
        this.history = world.history;
        this.alive = world.instances.stream().filter(instance -> !instance.machine.isDead()).toList();
    }

    /** When all calls have ended. */
    void checkIdle() {
        if (world.scenario.has(Feature.REDLOCK) && world.scenario.has(Feature.READERS)) {
            world.loop.runFor(1_500 * MILLI); // a writer's mark expires on the servers that the writer did not win
        }
        onServers(ModelServer::keys).filter(history.callsByKey::containsKey)
                .forEach(key -> violate(Rule.NO_KEY_LEFT, key, key + " has no holder"));
        for (Instance instance : alive) {
            LocksInUse inUse = instance.locks.inUse();
            if (!inUse.held().isEmpty() || !inUse.waiting().isEmpty() || instance.waiting != 0) {
                violate(Rule.NO_SLOT_LEFT, null, instance + " counts " + instance.waiting + " waiters and " + inUse);
            }
            if (inFlight(instance) != 0 && instance.closing == NEVER) {
                violate(Rule.NO_SLOT_LEFT, null, instance + " has " + inFlight(instance) + " commands in its window");
            }
            if (world.scenario.has(Feature.MAX_PENDING) && instance.closing == NEVER) {
                instance.machine.after(0, Lane.APPLICATION, () -> fillAllSlots(instance));
            }
        }
        world.loop.runFor(SECOND);
    }

    /** No caller would notice a slot that the window has lost, until hundreds are. */
    private static int inFlight(Instance instance) {
        Window window = ((Windowed) instance.store).window(LockKey.of("", "any"));
        return FieldSupport.extraction().fieldValue("inFlight", Integer.class, window);
    }

    private void fillAllSlots(Instance instance) {
        Flux.range(0, instance.maxPending)
                .flatMapDelayError(i -> instance.locks.withLock(instance + "-slot" + i, lock -> Mono.empty()),
                        instance.maxPending, 1)
                .subscribe(null, refused -> violate(Rule.NO_SLOT_LEFT, null, instance + " is idle, but " + refused));
    }

    /** When all instances have been told to close. */
    void checkClosed() {
        world.loop.runFor(2 * Instance.CLOSE_TIMEOUT.toNanos());
        alive.forEach(this::checkClosed);
        Set<String> tokenKeys = history.callsByKey.keySet().stream().map(key -> LockKey.of("", key).companion())
                .collect(Collectors.toSet());
        onServers(ModelServer::keys).filter(key -> !tokenKeys.contains(key))
                // A note whose deletion fails is left to expire, and lives for two leases.
                .filter(key -> history.faults.isEmpty() || !key.contains(HolderNote.MARK))
                .forEach(key -> violate(Rule.NO_KEY_LEFT, key, key + " outlives all instances"));
        if (history.faults.isEmpty()) { // only reading a key tells that it is lost
            onServers(ModelServer::trackedKeys).filter(key -> !tokenKeys.contains(key))
                    // Redlock also releases on the servers that it did not win, where the key may be absent.
                    .filter(key -> !world.scenario.has(Feature.REDLOCK) || !history.callsByKey.containsKey(key))
                    .forEach(key -> violate(Rule.NO_TRACKING_LEFT, key, key + " is absent and tracked"));
        }
    }

    private void checkClosed(Instance instance) {
        List<String> timers = world.loop.timersOf(instance.machine);
        if (!timers.isEmpty()) {
            violate(Rule.NO_TIMER_LEFT, null, instance + " is closed and has timers due in " + timers);
        }
        // Redlock gives a server that is away a further second for its releases.
        long allowed = instance.drain + (history.isCalm(instance.closing, instance.closed)
                ? world.scenario.roundTrips(10) + 50 * MILLI : Instance.CLOSE_TIMEOUT.toNanos() + SECOND + MILLI);
        if (instance.closed - instance.closing > allowed
                && !history.wasStopped(instance, instance.closing, instance.closed)) {
            history.violate(Rule.DRAIN, instance.closing + allowed, (String) null,
                    instance + " closes for " + History.millis(instance.closed - instance.closing));
        }
    }

    private Stream<String> onServers(Function<ModelServer, List<String>> keys) {
        return world.servers.stream().map(keys).flatMap(List::stream);
    }

    private void violate(Rule rule, String key, String what) {
        history.violate(rule, world.loop.now(), key, what);
    }
}
