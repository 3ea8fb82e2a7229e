package io.redislock.reactor.internal.lettuce.replicas;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.lettuce.replicas.ReplicationInfoParser.ZeroOffsetReplica;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;

/**
 * Works out how many replicas a write must wait for under {@code connectedReplicas()}, from the successive INFO replies
 * of one connection. A replica that is still loading the snapshot of a full resync is left out, because it cannot
 * acknowledge writes yet.
 *
 * <p>INFO lists a loading replica as online with offset 0, but a new, reconnected, frozen or lagging replica can look
 * the same. So writes wait for every such replica at first. Once a WAIT has timed out, either of these signs marks the
 * replica as loading:
 * <ul>
 * <li>INFO shows more full resyncs than it did before the replica appeared. The new snapshot most likely went to this
 *     replica.
 * <li>The replica has contacted the primary since the first timed-out WAIT began. A loading replica sends keep-alives,
 *     and a frozen one does not. A process that connects during the load has only this sign.
 * </ul>
 * The first sign takes about 0.1 seconds to appear, and the second a second or more.
 */
final class RequiredReplicaCounter {

    /**
     * The full INFO costs the server several times as much as its replication section, so it is requested more often
     * than this only while the state of a replica is unclear.
     */
    private static final long FULL_INFO_INTERVAL_NANOS = Duration.ofSeconds(1).toNanos();

    /**
     * @param snapshotsBefore how many snapshots the primary had sent before this replica appeared
     * @param totalWait the total duration of the WAITs that have timed out since then
     */
    private record SnapshotLoadingEvidence(long snapshotsBefore, Duration totalWait, boolean loading) {

        SnapshotLoadingEvidence updatedAfterTimedOutWait(Duration timedOutWait, ZeroOffsetReplica replica,
                OptionalLong snapshots) {
            Duration total = totalWait.plus(timedOutWait);
            boolean alive = total.compareTo(replica.maxSilence()) >= 0;
            boolean resynced = !total.isZero() && snapshots.orElse(0) > snapshotsBefore;
            return new SnapshotLoadingEvidence(snapshotsBefore, total, loading || alive || resynced);
        }
    }

    @GuardedBy("this")
    private Map<String, SnapshotLoadingEvidence> unprovenReplicas = Map.of();
    /** The value is {@code Long.MAX_VALUE} while unknown, so that the first count does not look like an increase. */
    @GuardedBy("this")
    private long snapshotsSent = Long.MAX_VALUE;
    @GuardedBy("this")
    private boolean needsFullInfo = true;
    @GuardedBy("this")
    private long lastFullInfoNanos;

    /**
     * An empty list requests the full INFO, which alone shows the number of full resyncs and whether the server can
     * migrate slots over replication connections.
     */
    synchronized List<String> chooseInfoSections(long nowNanos) {
        if (!needsFullInfo && nowNanos - lastFullInfoNanos < FULL_INFO_INTERVAL_NANOS) {
            return List.of("replication");
        }
        lastFullInfoNanos = nowNanos;
        return List.of();
    }

    /** @param timedOutWait how long the preceding WAIT waited in vain, or zero if it did not time out */
    synchronized int countRequired(String info, Duration timedOutWait) {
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
