package io.redislock.simulation;

import io.redislock.reactor.internal.store.KeyChangeSubscriptions;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.simulation.SimulationLoop.ThreadRole;
import java.util.HashSet;
import java.util.Set;
import java.util.function.LongSupplier;

/**
 * The Pub/Sub connection beside a {@link SimulatedLink}. Its messages may overtake that link's replies, or fall behind.
 */
final class SimulatedPubSubConnection implements KeyChangeSubscriptions.ChannelCommands {

    final KeyChangeSubscriptions subscriptions;

    private final SimulatedWorld world;
    private final SimulatedInstance instance;
    private final LongSupplier arrival;
    /** As the server knows them. */
    private final Set<String> channels = new HashSet<>();
    private long lastCommand;
    private long lastReply;

    /** @param arrival when something that is sent now arrives */
    SimulatedPubSubConnection(SimulatedWorld world, SimulatedInstance instance, KeyWatcher watcher,
            LongSupplier arrival) {
        this.world = world;
        this.instance = instance;
        this.arrival = arrival;
        this.subscriptions = new KeyChangeSubscriptions(this, watcher, key -> true, instance.machine);
        toClient(subscriptions::startAcceptingSubscriptions);
    }

    @Override
    public void subscribe(String key) {
        toServer(() -> {
            world.history.command(instance, "subscribe", key, channels.add(key));
            toClient(() -> subscriptions.onSubscribed(key));
        });
    }

    @Override
    public void unsubscribe(String key) {
        toServer(() -> {
            world.history.command(instance, "unsubscribe", key, channels.remove(key));
            toClient(() -> subscriptions.onUnsubscribed(key));
        });
    }

    void onPublished(String key, SimulatedInstance sender) {
        if (channels.contains(key)) {
            toClient(() -> subscriptions.reportChangeOrUnsubscribe(key, sender == instance));
        }
    }

    private void toServer(Runnable command) {
        lastCommand = Math.max(lastCommand, arrival.getAsLong());
        world.loop.scheduleAt(lastCommand, command);
    }

    private void toClient(Runnable reply) {
        lastReply = Math.max(lastReply, arrival.getAsLong());
        world.loop.scheduleAt(lastReply, instance.machine, ThreadRole.NETWORK, reply);
    }
}
