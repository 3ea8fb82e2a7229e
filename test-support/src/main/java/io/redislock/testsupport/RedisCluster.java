package io.redislock.testsupport;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/**
 * A Redis Cluster on this machine: masters that share the slots evenly, each with its replicas.
 *
 * <p>A master that does not answer is replaced by a replica of it only during {@link #masterOtherThan}: a busy machine
 * may let any of them stand still for seconds. A node that is restarted joins again. Its data is gone, unless the nodes
 * were started with {@code "appendonly yes"}; a replica gets that of its master. A master refuses commands for its
 * first two seconds. A replica that has no data yet replaces no master.
 *
 * <p>A slot is named by a key in it. Clients learn the addresses of the nodes from the nodes. So a client that is to go
 * through a {@link FaultProxy} must resolve the address of the node to that of the proxy.
 */
public final class RedisCluster implements AutoCloseable {

    private static final int SLOTS = 16_384;

    private static final String LONG_TIMEOUT = "cluster-node-timeout 60000";
    private static final String SHORT_TIMEOUT = "cluster-node-timeout 2000";
    private static final String NO_FAILOVER = "cluster-replica-no-failover yes";
    private static final String FAILOVER = "cluster-replica-no-failover no";

    private final List<EmbeddedRedis> nodes = new ArrayList<>();
    private final List<EmbeddedRedis> removed = new ArrayList<>();
    private final String[] config;

    private RedisCluster(String[] config) {
        this.config = config;
    }

    /** Starts three masters with a replica each. */
    public static RedisCluster start() {
        return start(3, 1);
    }

    /**
     * Starts the nodes, and returns when all of them know each other and accept commands.
     *
     * @param masters at least three, if one that fails is to be replaced: the others need a majority
     * @param replicas how many each master has
     * @param config lines for each node, as in a redis.conf; a password is not possible
     */
    public static RedisCluster start(int masters, int replicas, String... config) {
        // The port of the cluster bus is 10,000 higher, see FreePort. With a factor of 0, a replica that was restarted
        // and is still empty would replace a master that stands still for two seconds.
        Stream<String> own = Stream.of("cluster-enabled yes", LONG_TIMEOUT, NO_FAILOVER,
                "cluster-replica-validity-factor 1000", "cluster-require-full-coverage no",
                "repl-diskless-sync-delay 0");
        RedisCluster cluster = new RedisCluster(Stream.concat(own, Stream.of(config)).toArray(String[]::new));
        try {
            for (int i = 0; i < masters * (1 + replicas); i++) {
                cluster.nodes.add(EmbeddedRedis.start(cluster.config));
            }
            cluster.form(masters);
            return cluster;
        } catch (RuntimeException | Error e) {
            cluster.close();
            throw e;
        }
    }

    private void form(int masters) {
        for (int i = 0; i < nodes.size(); i++) {
            EmbeddedRedis node = nodes.get(i);
            RedisCommand.order(node, "CLUSTER SET-CONFIG-EPOCH " + (i + 1));
            if (i < masters) {
                RedisCommand.order(node, "CLUSTER ADDSLOTSRANGE "
                        + SLOTS * i / masters + " " + (SLOTS * (i + 1) / masters - 1));
            }
        }
        // Every pair, because it takes the nodes seconds to introduce each other.
        for (EmbeddedRedis node : nodes) {
            nodes.stream().takeWhile(other -> other != node).forEach(other -> meet(node, other));
        }
        Await.until("all nodes are introduced", () -> nodes.stream().allMatch(this::knowsOthers));
        // The shorter it is, the sooner each node tells the others what it is now. Not earlier, because an introduction
        // that takes longer is given up.
        configure(nodes, SHORT_TIMEOUT);
        for (int i = masters; i < nodes.size(); i++) {
            RedisCommand.order(nodes.get(i), "CLUSTER REPLICATE " + id(nodes.get(i % masters)));
        }
        Await.until("the cluster is complete", () -> nodes.stream().allMatch(node -> knowsAll(node, masters)));
        for (int i = masters; i < nodes.size(); i++) {
            awaitFollowing(nodes.get(i), nodes.get(i % masters));
        }
        configure(nodes, LONG_TIMEOUT);
    }

    private static void configure(List<EmbeddedRedis> nodes, String settings) {
        nodes.forEach(node -> RedisCommand.order(node, "CONFIG SET " + settings));
    }

    private static void meet(EmbeddedRedis node, EmbeddedRedis other) {
        RedisCommand.order(node, "CLUSTER MEET " + other.host() + " " + other.port());
    }

    private boolean knowsOthers(EmbeddedRedis node) {
        String known = RedisCommand.ask(node, "CLUSTER NODES");
        return known.split("connected").length - 1 == nodes.size() && !known.contains("handshake");
    }

    private boolean knowsAll(EmbeddedRedis node, int masters) {
        String info = RedisCommand.ask(node, "CLUSTER INFO");
        return info.contains("cluster_state:ok")
                && info.contains("cluster_slots_ok:" + SLOTS)
                && RedisCommand.ask(node, "CLUSTER NODES").split("slave").length - 1 == nodes.size() - masters;
    }

    /** All nodes. The masters of the start come first. */
    public List<EmbeddedRedis> nodes() {
        return List.copyOf(nodes);
    }

    /** The nodes that answer, and take themselves for masters now. */
    public List<EmbeddedRedis> masters() {
        return nodes.stream().filter(node -> RedisCommand.ask(node, "ROLE").contains("$6\r\nmaster")).toList();
    }

    /** The URIs of all nodes. */
    public List<String> uris() {
        return nodes.stream().map(EmbeddedRedis::uri).toList();
    }

    /**
     * The master of this key. Waits while nodes that answer name different ones, or refuse commands. A master that was
     * killed or paused is named until it is replaced.
     */
    public EmbeddedRedis masterOf(String key) {
        return awaitMaster(key, nodes);
    }

    /**
     * Waits until a node other than this one is the master of this key, whatever this one says. Meanwhile the nodes
     * replace a master that does not answer for two seconds. All others must answer.
     */
    public EmbeddedRedis masterOtherThan(EmbeddedRedis old, String key) {
        List<EmbeddedRedis> others = nodes.stream().filter(node -> node != old).toList();
        configure(others, SHORT_TIMEOUT + " " + FAILOVER);
        EmbeddedRedis master = awaitMaster(key, others);
        configure(others, LONG_TIMEOUT + " " + NO_FAILOVER);
        return master;
    }

    private EmbeddedRedis awaitMaster(String key, List<EmbeddedRedis> among) {
        Set<String> named = new HashSet<>();
        Await.until("one node is the master of " + key, () -> {
            named.clear();
            among.forEach(node -> named.add(masterSaidBy(node, key)));
            named.remove("");
            return named.size() == 1 && among.stream().anyMatch(node -> named.contains(address(node)));
        });
        return among.stream().filter(node -> named.contains(address(node))).findFirst().orElseThrow();
    }

    // Empty when the node does not answer.
    private static String masterSaidBy(EmbeddedRedis node, String key) {
        String reply = RedisCommand.ask(node, "EXISTS \"" + key + "\"").lines().findFirst().orElse("");
        // While the slot is moved, its master answers -ASK for a key that it does not have.
        return reply.startsWith(":") || reply.startsWith("-ASK")
                ? address(node)
                : reply.replaceFirst("^-MOVED \\d+ ", "");
    }

    private static String address(EmbeddedRedis node) {
        return node.host() + ":" + node.port();
    }

    /** A replica that follows this master now. Waits while there is none, as after the master was killed. */
    public EmbeddedRedis replicaOf(EmbeddedRedis master) {
        List<EmbeddedRedis> found = new ArrayList<>();
        Await.until("a replica follows " + master.describe(), () -> {
            nodes.stream().filter(node -> RedisCommand.follows(node, master)).forEach(found::add);
            return !found.isEmpty();
        });
        return found.get(0);
    }

    /** Starts a master without slots, and returns it when all know it. */
    public EmbeddedRedis addMaster() {
        EmbeddedRedis master = EmbeddedRedis.start(config);
        nodes.forEach(node -> meet(master, node));
        nodes.add(master);
        String id = id(master);
        Await.until("all know the new node",
                () -> nodes.stream().allMatch(node -> RedisCommand.ask(node, "CLUSTER NODES").contains(id)));
        return master;
    }

    /** Starts a replica of this master, and returns it when it follows. */
    public EmbeddedRedis addReplica(EmbeddedRedis master) {
        EmbeddedRedis replica = addMaster();
        RedisCommand.order(replica, "CLUSTER REPLICATE " + id(master));
        awaitFollowing(replica, master);
        return replica;
    }

    /** Starts a master without slots and its replicas, and returns the master when it can take slots. */
    public EmbeddedRedis addShard(int replicas) {
        EmbeddedRedis master = addMaster();
        for (int i = 0; i < replicas; i++) {
            addReplica(master);
        }
        Await.until("the new master is ready", () -> nodes.stream().allMatch(this::knowsOthers)
                && RedisCommand.ask(master, "CLUSTER INFO").contains("cluster_state:ok"));
        return master;
    }

    /**
     * Moves all slots of a master to the heir, atomically if the server can, then removes the master and its replicas
     * as {@code redis-cli --cluster del-node} does. Returns them; they keep running until they or the cluster close.
     */
    public List<EmbeddedRedis> removeShard(EmbeddedRedis master, EmbeddedRedis heir) {
        List<EmbeddedRedis> shard =
                nodes.stream().filter(node -> node == master || RedisCommand.follows(node, master)).toList();
        for (SlotRange slots : slotsOf(master)) {
            if (canMigrateAtomically()) {
                migrateAtomically(slots, heir);
            } else {
                moveSlots(slots, heir);
            }
        }
        nodes.removeAll(shard);
        removed.addAll(shard);
        for (EmbeddedRedis leaving : shard) {
            // Newer servers gossip this, and then refuse it for a node they have already forgotten.
            nodes.forEach(node -> RedisCommand.answer(node, "CLUSTER FORGET " + id(leaving)));
            RedisCommand.order(leaving, "CLUSTER RESET SOFT");
        }
        return shard;
    }

    /** The slots of this master, in ascending order. */
    public List<SlotRange> slotsOf(EmbeddedRedis master) {
        return SlotMigration.slotsOf(master, master);
    }

    /** Whether the server has atomic slot migration, as Redis 8.4 and Valkey 9 do. */
    public boolean canMigrateAtomically() {
        return SlotMigration.canBeAtomic(nodes.get(0));
    }

    /** Moves slots of one master by atomic migration, and returns when all nodes know. All must answer. */
    public void migrateAtomically(SlotRange slots, EmbeddedRedis target) {
        beginAtomicMigration(slots, target);
        awaitOwner(slots, target);
    }

    /** Starts an atomic migration of slots of one master, and does not wait for its end. */
    public void beginAtomicMigration(SlotRange slots, EmbeddedRedis target) {
        new SlotMigration(ownerOf(slots), target).startAtomic(slots);
    }

    /** Moves slots of one master key by key, and returns when all nodes know. All must answer. */
    public void moveSlots(SlotRange slots, EmbeddedRedis target) {
        new SlotMigration(ownerOf(slots), target).keyByKey(slots);
        awaitOwner(slots, target);
    }

    private EmbeddedRedis ownerOf(SlotRange slots) {
        return nodes.stream().filter(node -> owns(node, slots, node)).findFirst()
                .orElseThrow(() -> new IllegalArgumentException("No single master has " + slots));
    }

    private void awaitOwner(SlotRange slots, EmbeddedRedis owner) {
        Await.until("all know the new master of " + slots,
                () -> nodes.stream().allMatch(witness -> owns(owner, slots, witness)));
    }

    private static boolean owns(EmbeddedRedis node, SlotRange slots, EmbeddedRedis witness) {
        return SlotMigration.slotsOf(node, witness).stream()
                .anyMatch(range -> range.first() <= slots.first() && slots.last() <= range.last());
    }

    /** Closes a replica, and makes the other nodes forget it. */
    public void remove(EmbeddedRedis replica) {
        String id = id(replica);
        replica.close();
        nodes.remove(replica);
        nodes.forEach(node -> RedisCommand.order(node, "CLUSTER FORGET " + id));
    }

    /**
     * Hands over to a replica of this master, which loses no write: writes wait meanwhile. Returns the replica when the
     * old master follows it.
     *
     * <p>The steps are those of a plain {@code CLUSTER FAILOVER}, but for the election. When a node is elected again
     * within four seconds, Redis 7.0 counts the votes of its last election, and the nodes may then disagree for good.
     */
    public EmbeddedRedis failover(EmbeddedRedis master) {
        EmbeddedRedis replica = replicaOf(master);
        RedisCommand.order(master, "CLIENT PAUSE " + Await.PATIENCE.toMillis() + " WRITE");
        Await.until(replica.describe() + " has all writes", () -> offset(replica).equals(offset(master)));
        RedisCommand.order(replica, "CLUSTER FAILOVER TAKEOVER");
        awaitFollowing(master, replica);
        RedisCommand.order(master, "CLIENT UNPAUSE");
        return replica;
    }

    private static String offset(EmbeddedRedis node) {
        return RedisCommand.answer(node, "INFO replication").replaceFirst("(?s).*\\bmaster_repl_offset:(\\d+).*", "$1");
    }

    /** Moves the slot of this key, with all keys in it, to another master. */
    public void moveSlot(String key, EmbeddedRedis target) {
        beginMove(key, target);
        moveKeys(key, target);
        endMove(key, target);
    }

    /** Makes the master of this key send clients to the target for keys of the slot that it does not have. */
    public void beginMove(String key, EmbeddedRedis target) {
        EmbeddedRedis source = masterOf(key);
        RedisCommand.order(target, "CLUSTER SETSLOT " + slot(source, key) + " IMPORTING " + id(source));
        RedisCommand.order(source, "CLUSTER SETSLOT " + slot(source, key) + " MIGRATING " + id(target));
    }

    /** Moves all keys of the slot. The target serves them only to clients that were sent to it. */
    public void moveKeys(String key, EmbeddedRedis target) {
        EmbeddedRedis source = masterOf(key);
        RedisCommand.order(source, new SlotMigration(source, target).migrateKeys(slot(source, key)));
    }

    /** Makes the target the master of the slot, and returns when all nodes know. Keys that were not moved are lost. */
    public void endMove(String key, EmbeddedRedis target) {
        EmbeddedRedis source = masterOf(key);
        String command = "CLUSTER SETSLOT " + slot(source, key) + " NODE " + id(target);
        // In this order, else the two would send clients to each other.
        RedisCommand.order(target, command);
        RedisCommand.order(source, command);
        Await.until("all know the new master of " + key, () -> masterOf(key) == target);
        // Otherwise a move back could get no higher epoch, and a late announcement of this one would undo it.
        Await.until("the source knows the target's epoch", () -> epoch(target, source).equals(epoch(target, target)));
    }

    private static String epoch(EmbeddedRedis of, EmbeddedRedis knownTo) {
        String id = id(of);
        return RedisCommand.answer(knownTo, "CLUSTER NODES").lines().filter(line -> line.startsWith(id))
                .findFirst().orElseThrow().split(" ")[6];
    }

    private static void awaitFollowing(EmbeddedRedis replica, EmbeddedRedis master) {
        Await.until(replica.describe() + " follows", () -> RedisCommand.follows(replica, master));
    }

    private static int slot(EmbeddedRedis node, String key) {
        String reply = RedisCommand.answer(node, "CLUSTER KEYSLOT \"" + key + "\"");
        return Integer.parseInt(reply.lines().findFirst().orElseThrow().substring(1));
    }

    static String id(EmbeddedRedis node) {
        return RedisCommand.answer(node, "CLUSTER MYID").split("\r\n")[1];
    }

    @Override
    public void close() {
        nodes.forEach(EmbeddedRedis::close);
        removed.forEach(EmbeddedRedis::close);
    }
}
