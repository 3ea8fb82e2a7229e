package io.redislock.reactor.internal.lettuce.replicas;

import io.redislock.reactor.internal.lettuce.replicas.ReplicationInfo.Unproven;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;

/**
 * Counts the replicas that are worth waiting for, from the successive INFO replies of one connection.
 *
 * <p>One reply cannot show that a replica is loading its snapshot. It is listed as online with offset 0, but so is a
 * healthy one that has just reconnected, and the first replica of a primary until it acknowledges the first write. Such
 * a replica therefore counts until a WAIT for it has timed out. It is then left out if it has joined since the first
 * reply and the primary has sent a further snapshot, or if it has sent the keep-alives of a loading replica meanwhile.
 * Otherwise it may be frozen or lagging, and still counts.
 */
final class ReplicaCensus {

    /** The default sections cost the server several times as much as the one about replication. */
    private static final long FULL_INFO_NANOS = Duration.ofSeconds(1).toNanos();

    /** @param snapshotsBefore how many the primary had sent before the replica appeared */
    private record Probation(long snapshotsBefore, Duration awaited, boolean loading) {

        Probation after(Duration inVain, Unproven replica, OptionalLong snapshots) {
            Duration total = awaited.plus(inVain);
            boolean alive = total.compareTo(replica.silence()) >= 0;
            boolean resynced = !total.isZero() && snapshots.orElse(0) > snapshotsBefore;
            return new Probation(snapshotsBefore, total, loading || alive || resynced);
        }
    }

    private Map<String, Probation> probations = Map.of();
    /** The greatest value while it is unknown, so that no later count is above it. */
    private long snapshotsSent = Long.MAX_VALUE;
    private boolean needsFullInfo = true;
    private long fullInfoNanos;

    /**
     * The arguments of the next INFO. It takes the default sections to count snapshots, and to tell migration links
     * from hidden replicas.
     */
    synchronized List<String> sections(long nowNanos) {
        if (!needsFullInfo && nowNanos - fullInfoNanos < FULL_INFO_NANOS) {
            return List.of("replication");
        }
        fullInfoNanos = nowNanos;
        return List.of();
    }

    /**
     * Returns how many replicas must acknowledge.
     *
     * @param inVain the timeout of the WAIT that asked for the previous count, or zero if enough replicas answered it
     */
    synchronized int count(String info, Duration inVain) {
        int count = ReplicationInfo.connectedReplicas(info);
        OptionalLong snapshots = ReplicationInfo.snapshotsSent(info);
        Map<String, Probation> next = new HashMap<>();
        for (Unproven replica : ReplicationInfo.unproven(info)) {
            Probation before = probations.get(replica.address());
            Probation now = before == null ? new Probation(snapshotsSent, Duration.ZERO, false)
                    : before.after(inVain, replica, snapshots);
            next.put(replica.address(), now);
            if (now.loading()) {
                count--;
            }
        }
        probations = next;
        snapshotsSent = snapshots.orElse(snapshotsSent);
        needsFullInfo = ReplicationInfo.unlisted(info) > 0 || next.values().stream().anyMatch(each -> !each.loading());
        return Math.max(0, count);
    }
}
