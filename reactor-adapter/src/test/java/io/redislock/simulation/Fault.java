package io.redislock.simulation;

import static io.redislock.simulation.SimulationLoop.MILLI;
import static io.redislock.simulation.SimulationLoop.SECOND;

import io.redislock.simulation.SimulationLoop.ThreadRole;
import io.redislock.test.internal.InMemoryRedisServer;
import java.util.List;

/** What can go wrong around the engine. */
enum Fault {

    /** Commands and replies take longer. */
    DELAY,
    /** Commands arrive when the fault ends. */
    LATE_COMMANDS,
    /** Commands run, and their replies arrive when the fault ends. */
    LATE_REPLIES,
    /** Commands run without a reply until the connection is replaced, and are then sent again. */
    LOST_REPLIES,
    /** Commands are sent again on a new connection, and the originals arrive after their copies. */
    DUPLICATES,
    DISCONNECT,
    /** Redis answers with errors. */
    REFUSAL,
    LAGGING_REPLICAS,
    /** Redis reports changes that did not happen, as it does when its tracking table is full. */
    FALSE_INVALIDATIONS,
    /** Pub/Sub messages vanish, without a disconnect. */
    LOST_MESSAGES,
    PAUSE,
    KILL,
    /** An operator revokes a lock on the instance that works under it. Unlike a deletion, this excuses no overlap. */
    REVOKE,
    DELETED_KEY,
    FLUSH,
    EMPTY_RESTART,
    /** See {@link LossyFailover}. Not drawn with the others, but by {@link Scenario#withFailovers}. */
    FAILOVER;

    boolean losesData() {
        return this == DELETED_KEY || this == FLUSH || this == EMPTY_RESTART || this == FAILOVER;
    }

    /** Whether it can make an attempt fail or time out. */
    boolean isOutage() {
        return switch (this) {
            case DELAY, LATE_COMMANDS, LATE_REPLIES, LOST_REPLIES, DUPLICATES, DISCONNECT, REFUSAL, EMPTY_RESTART,
                    FAILOVER -> true;
            default -> false;
        };
    }

    private static void revoke(SimulatedWorld world, SeededRandom random) {
        List<Call> working = world.history.calls.stream()
                .filter(call -> !call.locks.isEmpty() && call.workEnded > world.loop.now()).toList();
        if (!working.isEmpty()) {
            Call call = random.oneOf(working);
            String key = random.oneOf(call.keys);
            call.instance.machine.scheduleAfter(0, ThreadRole.APPLICATION, () -> {
                world.history.fault(REVOKE, call.instance, key, 0);
                call.instance.locks.revoke(key).subscribe();
            });
        }
    }

    void inject(SimulatedWorld world, SeededRandom random, String key) {
        if (this == REVOKE) {
            revoke(world, random);
            return;
        }
        if (this == FAILOVER) {
            world.failover.begin(random);
            return;
        }
        SimulatedInstance victim = random.oneOf(world.instances);
        long nanos = this == DELETED_KEY || this == FLUSH ? 0 : random.logUniformBetween(5 * MILLI, 4 * SECOND);
        List<SimulatedLink> all = world.instances.stream().flatMap(instance -> instance.links.stream()).toList();
        int server = random.nextInt(world.servers.size());
        List<SimulatedLink> links = random.oneIn(3)
                ? world.instances.stream().map(instance -> instance.links.get(server)).toList() : victim.links;
        world.history.fault(this, victim, this == DELETED_KEY ? key : null, nanos);
        switch (this) {
            case PAUSE -> victim.stop(() -> victim.machine.pause(nanos));
            case KILL -> victim.stop(victim.machine::kill);
            case FALSE_INVALIDATIONS -> {
                InMemoryRedisServer full = world.servers.get(server);
                for (long after = 0; after < nanos; after += 5 * MILLI) {
                    world.loop.scheduleAt(world.loop.now() + after,
                            () -> full.trackedKeys().forEach(tracked -> full.invalidate(tracked, null)));
                }
            }
            case DELETED_KEY -> world.servers.forEach(each -> each.connect(null).delete(key));
            case FLUSH, EMPTY_RESTART -> {
                world.servers.forEach(InMemoryRedisServer::flush);
                all.forEach(link -> link.applyFault(this, nanos));
            }
            default -> links.forEach(link -> link.applyFault(this, nanos));
        }
    }
}
