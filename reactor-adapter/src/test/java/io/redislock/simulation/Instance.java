package io.redislock.simulation;

import static io.redislock.simulation.EventLoop.NEVER;

import io.redislock.LockListener;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.quorum.QuorumLockStore;
import io.redislock.simulation.EventLoop.Lane;
import io.redislock.simulation.Scenario.Feature;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** One process: the real engine on a simulated machine, and what its listener has heard. */
final class Instance implements LockListener {

    static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(5);

    final Machine machine;
    final List<Link> links = new ArrayList<>();
    final LockStore store;
    final ReactiveRedisLocks locks;
    final boolean queues;
    final long drain;
    final int maxPending;
    long closing = NEVER;
    long closed = NEVER;
    int waiting;

    private final World world;
    private final int number;

    Instance(World world, int number, Dice dice) {
        Scenario scenario = world.scenario;
        this.world = world;
        this.number = number;
        this.machine = new Machine(world.loop, dice.split(), scenario.has(Feature.JITTER));
        this.queues = number > 0 || !scenario.has(Feature.UNQUEUED) && !scenario.has(Feature.POLLING);
        Duration drainTimeout = dice.oneIn(4) ? Duration.ZERO : dice.millis(100, 5_000);
        this.drain = drainTimeout.toNanos();
        this.maxPending = scenario.has(Feature.MAX_PENDING) ? dice.nextInt(1, 8) : 100_000;
        world.servers.forEach(server -> links.add(new Link(world, this, server, dice.split())));
        List<LockStore> stores = links.stream().<LockStore>map(link -> new SimulatedStore(world.loop, this, link))
                .toList();
        this.store = stores.size() == 1 ? stores.get(0) : new QuorumLockStore(stores, machine);
        this.locks = StoreLocks.on(store, machine, builder -> {
            builder.listener(this).drainTimeout(drainTimeout).closeTimeout(CLOSE_TIMEOUT).maxPending(maxPending);
            if (scenario.has(Feature.SCHEDULER)) {
                builder.scheduler(machine.timers());
            }
        });
    }

    /** Notes the deadlines of the running work, and then stops the machine. */
    void stop(Runnable how) {
        long now = world.loop.now();
        if (machine.isRunning()) {
            machine.after(0, Lane.APPLICATION, () -> List.copyOf(world.history.calls).stream()
                    .filter(call -> call.instance == this && call.workEnded == NEVER)
                    .forEach(call -> call.locks.values()
                            .forEach(lock -> call.deadlines.merge(now, now + lock.remaining().toNanos(), Math::min))));
        }
        world.loop.at(now, how);
    }

    void close() {
        if (closing == NEVER) {
            closing = world.history.note(this, null, () -> "closes, and drains for " + History.millis(drain));
            locks.close().subscribe(null, null, () -> closed = world.history.note(this, null, () -> "is closed"));
        }
    }

    @Override
    public void waiting(String name, String key) {
        waiting++;
    }

    @Override
    public void waitEnded(String name, String key) {
        waiting--;
    }

    @Override
    public String toString() {
        return "p" + number;
    }
}
