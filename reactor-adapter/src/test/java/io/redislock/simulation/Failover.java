package io.redislock.simulation;

import static io.redislock.simulation.EventLoop.MILLI;
import static io.redislock.simulation.EventLoop.NEVER;
import static io.redislock.simulation.EventLoop.SECOND;

import io.redislock.internal.protocol.LockKey;
import io.redislock.test.internal.ModelServer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * A failover that loses the last writes, and the check that the releases among them take effect all the same:
 * <pre>
 *   replication ends ---- writes are confirmed ---- the replica is promoted ---- outage ---- reconnected ---- check
 * </pre>
 */
final class Failover {

    /** From the reconnect until the releases have been sent again. */
    private static final long ALLOWED = 2 * SECOND;

    private record Release(Instance by, LockKey key, String owner, long freeAt) {
    }

    private final World world;
    /** Absent while the replica keeps up. */
    private List<Release> unreplicated;

    Failover(World world) {
        this.world = world;
    }

    void begin(Dice dice) {
        if (unreplicated == null) {
            unreplicated = new ArrayList<>();
            ModelServer replica = server().replica();
            long lag = dice.between(5 * MILLI, 3 * SECOND);
            long outage = dice.between(5 * MILLI, 20 * SECOND);
            hitAll(Fault.LAGGING_REPLICAS, lag);
            world.loop.at(world.loop.now() + lag, () -> promote(replica, outage));
        }
    }

    void released(Instance by, LockKey key, String owner, Duration after) {
        if (unreplicated != null && owner.matches("\\p{XDigit}{32}")) { // not a writer's mark, or a caller's own value
            unreplicated.add(new Release(by, key, owner, world.loop.now() + after.toNanos()));
        }
    }

    private void promote(ModelServer replica, long outage) {
        List<Release> lost = unreplicated;
        unreplicated = null;
        server().promote(replica);
        hitAll(Fault.FAILOVER, outage);
        long promoted = world.loop.now();
        world.loop.at(promoted + outage + ALLOWED, () -> {
            long faults = world.history.faults.stream()
                    .filter(fault -> fault.fault() != Fault.LAGGING_REPLICAS && fault.to() + ALLOWED > promoted)
                    .count();
            if (faults == 1) {
                lost.stream().filter(release -> !release.by.machine.isDead() && release.by.closing == NEVER)
                        .forEach(this::check);
            }
        });
    }

    private void check(Release release) {
        long now = world.loop.now();
        Long millis = server().connect(null).leases(release.key).leases().get(release.owner);
        if (millis != null && now + millis * MILLI > release.freeAt + world.scenario.roundTrips(2) + 2 * MILLI) {
            world.history.violate(Rule.RELEASE_SURVIVES, now, release.key.name(),
                    release.by + " has released " + release.key + ", which Redis keeps for " + millis + " ms");
        }
    }

    private void hitAll(Fault fault, long nanos) {
        world.history.fault(fault, world.instances.get(0), null, nanos);
        world.instances.forEach(instance -> instance.links.get(0).suffer(fault, nanos));
    }

    private ModelServer server() {
        return world.servers.get(0);
    }
}
