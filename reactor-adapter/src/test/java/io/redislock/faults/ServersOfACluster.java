package io.redislock.faults;

import io.lettuce.core.KillArgs;
import io.lettuce.core.cluster.SlotHash;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.SlotRange;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** Three masters with a replica each. */
final class ServersOfACluster implements Servers {

    static final int REPLICAS = 1;

    private static final int MASTERS = 3;
    /** How many slots on either side of a key's slot move with it. Too few for a master to run out of slots. */
    private static final int NEIGHBOURS = 128;

    private final RedisCluster cluster = RedisCluster.start(MASTERS, REPLICAS, KEEPS_DATA);
    private final boolean locksWaitForReplicas;

    ServersOfACluster(boolean locksWaitForReplicas) {
        this.locksWaitForReplicas = locksWaitForReplicas;
    }

    @Override
    public List<String> uris(int client) {
        return cluster.uris();
    }

    @Override
    public List<Scenario> scenarios() {
        List<Scenario> all = new ArrayList<>(Servers.faultsOf(random -> cluster.masterOf(Calls.hotKey(random))));
        all.add(failover("master stands still until it is replaced", EmbeddedRedis::pause, EmbeddedRedis::resume));
        all.add(failover("master dies", EmbeddedRedis::kill, EmbeddedRedis::restart));
        all.add(new Scenario("master hands over", false,
                random -> cluster.failover(cluster.masterOf(Calls.hotKey(random)))));
        all.add(new Scenario("slot moves", false, this::moveSlot));
        all.add(new Scenario("shard is added and removed", false, this::addAndRemoveShard));
        if (cluster.canMigrateAtomically()) {
            all.add(new Scenario("atomic migration", false, random -> {
                String key = Calls.hotKey(random);
                cluster.migrateAtomically(slotsAround(key), otherMaster(key, random));
            }));
        }
        if (locksWaitForReplicas) {
            all.addAll(Servers.faultsOfReplication(
                    random -> cluster.masterOf(Calls.hotKey(random)), cluster::replicaOf, cluster::replicaOf));
            all.add(new Scenario("lagging replica takes over", false, this::promoteLaggingReplica));
        }
        return all;
    }

    private Scenario failover(String name, Consumer<EmbeddedRedis> fault, Consumer<EmbeddedRedis> end) {
        return new Scenario(name, !locksWaitForReplicas, random -> {
            String key = Calls.hotKey(random);
            EmbeddedRedis old = cluster.masterOf(key);
            fault.accept(old);
            EmbeddedRedis promoted = cluster.masterOtherThan(old, key);
            end.accept(old);
            cluster.replicaOf(promoted);
        });
    }

    /** Loses writes, and unlike the other failovers it can be over before the leases of the old master are. */
    private void promoteLaggingReplica(Random random) {
        EmbeddedRedis master = cluster.masterOf(Calls.hotKey(random));
        EmbeddedRedis replica = cluster.replicaOf(master);
        Servers.order(replica, redis -> {
            redis.configSet("masterauth", "wrong"); // so that it cannot reconnect
            redis.clientKill(KillArgs.Builder.typeMaster());
            Servers.pause(random, 1_000);
            master.pause(); // or its holders would be told at once
            redis.clusterFailover(false, true);
            redis.configSet("masterauth", "");
        });
        Servers.pause(random, 1_500);
        master.resume();
        cluster.replicaOf(replica);
    }

    private void moveSlot(Random random) {
        String key = Calls.hotKey(random);
        cluster.moveSlot(key, otherMaster(key, random));
    }

    /**
     * The removed node keeps running. Synchronized, so that {@link #owners} does not take the fourth master for a
     * failover, which would excuse lost locks.
     */
    private synchronized void addAndRemoveShard(Random random) {
        String key = Calls.hotKey(random);
        SlotRange slots = slotsAround(key);
        EmbeddedRedis added = cluster.addShard(locksWaitForReplicas ? REPLICAS : 0);
        cluster.moveSlots(slots, added);
        Servers.pause(random, 5_000);
        cluster.removeShard(added, otherMaster(key, random));
    }

    private SlotRange slotsAround(String key) {
        int slot = SlotHash.getSlot(key);
        SlotRange owned = cluster.slotsOf(cluster.masterOf(key)).stream()
                .filter(range -> range.first() <= slot && slot <= range.last()).findFirst().orElseThrow();
        return new SlotRange(Math.max(owned.first(), slot - NEIGHBOURS), Math.min(owned.last(), slot + NEIGHBOURS));
    }

    private EmbeddedRedis otherMaster(String key, Random random) {
        EmbeddedRedis source = cluster.masterOf(key);
        List<EmbeddedRedis> others = cluster.masters().stream().filter(node -> node != source).toList();
        return others.get(random.nextInt(others.size()));
    }

    @Override
    public synchronized String owners() {
        List<EmbeddedRedis> masters = cluster.masters();
        return masters.size() == MASTERS
                ? masters.stream().map(EmbeddedRedis::uri).collect(Collectors.joining(" ")) : "";
    }

    @Override
    public synchronized List<String> keys() {
        return cluster.masters().stream().flatMap(node -> Servers.keysOn(node).stream()).toList();
    }

    @Override
    public void close() {
        cluster.close();
    }
}
