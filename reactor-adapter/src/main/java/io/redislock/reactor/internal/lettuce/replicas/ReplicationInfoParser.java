package io.redislock.reactor.internal.lettuce.replicas;

import io.redislock.reactor.internal.store.StoreFailure;
import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads what one reply to INFO says about replicas. */
final class ReplicationInfoParser {

    private static final Pattern CONNECTED_REPLICAS_LINE = Pattern.compile("(?m)^connected_slaves:(\\d{1,9})$");
    private static final Pattern REPLICA_LINE = Pattern.compile("(?m)^slave\\d+:");
    private static final Pattern SYNCING_REPLICA_LINE = Pattern.compile("(?m)^slave\\d+:.*\\bstate="
            + "(wait_bgsave|send_bulk|send_bulk_and_stream|bg_transfer|rdb_transmitted)\\b");
    private static final Pattern ZERO_OFFSET_REPLICA_LINE =
            Pattern.compile("(?m)^slave\\d+:(.*),state=online,offset=0,lag=(\\d{1,9})\\b");
    private static final Pattern FULL_SYNCS_LINE = Pattern.compile("(?m)^sync_full:(\\d{1,18})$");
    private static final Pattern NONZERO_PRIMARY_OFFSET_LINE = Pattern.compile("(?m)^master_repl_offset:[1-9]");

    /**
     * A replica that is online but has not acknowledged any write.
     *
     * @param maxSilence an upper bound on the time since the primary last heard from the replica
     */
    record ZeroOffsetReplica(String address, Duration maxSilence) {
    }

    private ReplicationInfoParser() {
    }

    /**
     * Returns the number of connected replicas that can acknowledge a write. INFO counts two more kinds of connection
     * as replicas, but WAIT does not, so they are excluded: replicas that are still in a full resync, and connections
     * over which a Cluster slot is being migrated.
     *
     * @throws StoreFailure if the INFO reply does not report the number of replicas
     */
    static int countReplicasAbleToAcknowledge(String info) {
        int count = parseConnectedReplicaCount(info) - countMatches(SYNCING_REPLICA_LINE, info)
                - (canHaveMigrationLinks(info) ? countUnlistedReplicas(info) : 0);
        if (count < 0) {
            throw StoreFailure.outcomeUnknown("INFO replication does not report the number of replicas, which "
                    + "connectedReplicas() needs: use replicas(n)", null);
        }
        return count;
    }

    /**
     * Returns how many connections INFO includes in {@code connected_slaves} without giving them a {@code slaveN} line.
     * Each is either a connection over which a Cluster slot is being migrated, or a replica that the server does not
     * list.
     */
    static int countUnlistedReplicas(String info) {
        return Math.max(0, parseConnectedReplicaCount(info) - countMatches(REPLICA_LINE, info));
    }

    /**
     * Returns the replicas that are online with replication offset 0, which means that they have not acknowledged any
     * write. The list is empty unless the primary reports a nonzero offset of its own, because Redis Software (Redis
     * Enterprise) always shows zero, both for the primary and for healthy replicas.
     */
    static List<ZeroOffsetReplica> findZeroOffsetReplicas(String info) {
        return !NONZERO_PRIMARY_OFFSET_LINE.matcher(info).find() ? List.of()
                : ZERO_OFFSET_REPLICA_LINE.matcher(info).results()
                // Redis reports the lag as a difference of whole seconds, so the true lag can be up to one second more.
                .map(line -> new ZeroOffsetReplica(line.group(1),
                        Duration.ofSeconds(Long.parseLong(line.group(2)) + 1)))
                .toList();
    }

    /**
     * Returns how many full resyncs the primary has served, not counting those whose transfer is still running.
     *
     * @param info a reply to plain {@code INFO} or to {@code INFO replication}. Only plain {@code INFO} includes the
     *     required {@code sync_full} field; without that field the result is empty.
     */
    static OptionalLong countSnapshotsSent(String info) {
        return FULL_SYNCS_LINE.matcher(info).results()
                .mapToLong(begun -> Long.parseLong(begun.group(1)) - countMatches(SYNCING_REPLICA_LINE, info))
                .findFirst();
    }

    /**
     * Returns whether the server can migrate slots over replication connections, which INFO counts as replicas. Only a
     * Cluster node of Redis 8.4 or later can. The argument must be a full INFO reply, because the replication section
     * does not show this.
     */
    private static boolean canHaveMigrationLinks(String info) {
        return info.contains("\ncluster_enabled:1") && info.contains("\nmem_cluster_slot_migration_output_buffer:");
    }

    private static int parseConnectedReplicaCount(String info) {
        Matcher connected = CONNECTED_REPLICAS_LINE.matcher(info);
        return connected.find() ? Integer.parseInt(connected.group(1)) : -1;
    }

    private static int countMatches(Pattern line, String info) {
        return (int) line.matcher(info).results().count();
    }
}
