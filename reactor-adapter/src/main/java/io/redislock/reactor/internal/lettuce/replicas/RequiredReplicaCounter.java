package io.redislock.reactor.internal.lettuce.replicas;

import io.redislock.reactor.internal.lettuce.replicas.ReplicationInfoParser.ZeroOffsetReplica;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;

/**
 * Works out how many replicas a write must wait for, from the successive INFO replies of one connection. A replica that
 * is still loading the snapshot of a full resync is left out, because it cannot acknowledge writes yet.
 *
 * <p>INFO does not say which replicas are loading. It lists a loading replica as online with offset 0, but a new,
 * frozen or lagging replica can look the same. So writes wait for every such replica at first. Once a WAIT has timed
 * out, this class takes the replica to be loading if either of these signs is present:
 * <ul>
 * <li>INFO shows more full resyncs than it did before the replica appeared. The new snapshot most likely went to this
 *     replica.
 * <li>The replica has contacted the primary during the WAIT, but has acknowledged nothing. A loading replica behaves
 *     like this, because it sends only keep-alives.
 * </ul>
 */
final class RequiredReplicaCounter {

    /**
     * The interval at which the full INFO is requested, instead of only its replication section. The full reply costs
     * the server several times as much, so it is requested more often only while the state of a replica is unclear.
     */
    private static final long FULL_INFO_INTERVAL_NANOS = Duration.ofSeconds(1).toNanos();

    /**
     * The evidence for deciding whether a replica is still loading a snapshot. It is collected for each replica that is
     * online, but has not acknowledged any write yet.
     *
     * @param snapshotsBefore how many snapshots the primary had sent before this replica appeared. If a later INFO
     *     shows a higher number, the new snapshot probably went to this replica.
     * @param totalWait the total duration of the WAIT commands that have timed out since this replica appeared
     * @param loading whether the replica is taken to be loading, so that writes need not wait for it
     */
    private record SnapshotLoadingEvidence(long snapshotsBefore, Duration totalWait, boolean loading) {

        SnapshotLoadingEvidence updatedAfterTimedOutWait(Duration timedOutWait, ZeroOffsetReplica replica,
                OptionalLong snapshots) {
            Duration total = totalWait.plus(timedOutWait);
            // A replica that acknowledges no writes may be frozen, or may be loading a snapshot. Only a loading replica
            // still sends keep-alives. So treat the replica as loading if the primary last heard from it after the
            // first timed-out WAIT began.
            boolean alive = total.compareTo(replica.maxSilence()) >= 0;
            // If a WAIT has timed out, and the primary's count of sent snapshots has risen since this replica appeared,
            // the replica has probably received a snapshot and is loading it.
            boolean resynced = !total.isZero() && snapshots.orElse(0) > snapshotsBefore;
            return new SnapshotLoadingEvidence(snapshotsBefore, total, loading || alive || resynced);
        }
    }

    private Map<String, SnapshotLoadingEvidence> unprovenReplicas = Map.of();
    /**
     * How many full resyncs the primary has finished sending to replicas, as last read from INFO. It is
     * {@code Long.MAX_VALUE} while unknown, so that the first real count does not look like an increase.
     */
    private long snapshotsSent = Long.MAX_VALUE;
    private boolean needsFullInfo = true;
    private long lastFullInfoNanos;

    /**
     * Returns the arguments for the next INFO: either {@code replication}, or none to get the full reply. The full
     * reply is sometimes needed, because only it shows:
     * <ul>
     * <li>the number of full resyncs, which helps to recognize a replica that is loading a snapshot;
     * <li>whether the server is a Cluster node that migrates slots over replication connections. INFO includes such
     *     connections in {@code connected_slaves}, although they are not replicas.
     * </ul>
     */
    synchronized List<String> chooseInfoSections(long nowNanos) {
        if (!needsFullInfo && nowNanos - lastFullInfoNanos < FULL_INFO_INTERVAL_NANOS) {
            return List.of("replication");
        }
        lastFullInfoNanos = nowNanos;
        return List.of();
    }

    /**
     * Returns how many replicas must acknowledge a write, according to this INFO reply and the earlier ones.
     *
     * @param timedOutWait how long the preceding WAIT command waited in vain, or zero if it did not time out
     */
    synchronized int countRequiredReplicasFromInfo(String info, Duration timedOutWait) {
        int count = ReplicationInfoParser.countReplicasAbleToAcknowledge(info);
        OptionalLong snapshots = ReplicationInfoParser.countSnapshotsSent(info);
        Map<String, SnapshotLoadingEvidence> next = new HashMap<>();
        for (ZeroOffsetReplica replica : ReplicationInfoParser.findZeroOffsetReplicas(info)) {
            SnapshotLoadingEvidence before = unprovenReplicas.get(replica.address());
            SnapshotLoadingEvidence now = before == null
                    ? new SnapshotLoadingEvidence(snapshotsSent, Duration.ZERO, false)
                    : before.updatedAfterTimedOutWait(timedOutWait, replica, snapshots);
            next.put(replica.address(), now);
            if (now.loading()) {
                count--;
            }
        }
        unprovenReplicas = next;
        snapshotsSent = snapshots.orElse(snapshotsSent);
        needsFullInfo = ReplicationInfoParser.countUnlistedReplicas(info) > 0
                || next.values().stream().anyMatch(each -> !each.loading());
        return Math.max(0, count);
    }
}
