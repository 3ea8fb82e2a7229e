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
     * INFO counts two kinds of connection as replicas that WAIT does not: replicas that are still in a full resync, and
     * connections over which a Cluster slot is being migrated. A connection that INFO does not list is taken for such a
     * migration if the server can have one, and for a replica otherwise.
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
     * Counts the connections in {@code connected_slaves} that have no {@code slaveN} line. Each either migrates a
     * Cluster slot, or is a replica that the server does not list.
     */
    static int countUnlistedReplicas(String info) {
        return Math.max(0, parseConnectedReplicaCount(info) - countMatches(REPLICA_LINE, info));
    }

    /**
     * The list is empty unless the primary's own offset is nonzero, because Redis Software (Redis Enterprise) always
     * shows zero, both for the primary and for healthy replicas.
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
     * Counts the full resyncs whose transfer has ended. The result is empty for {@code INFO replication}, because only
     * the full INFO has {@code sync_full}.
     */
    static OptionalLong countSnapshotsSent(String info) {
        return FULL_SYNCS_LINE.matcher(info).results()
                .mapToLong(begun -> Long.parseLong(begun.group(1)) - countMatches(SYNCING_REPLICA_LINE, info))
                .findFirst();
    }

    /** Since Redis 8.4, a Cluster migrates slots over replication connections. Only the full INFO shows this. */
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
