package io.redislock.reactor.internal.lettuce.replicas;

import io.redislock.reactor.internal.lettuce.replicas.ReplicationInfo.Unproven;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Counts the replicas that are worth waiting for, from the successive INFO replies of one connection.
 *
 * <p>One reply cannot show that a replica is loading its snapshot. It is listed as online with offset 0, but so is a
 * healthy one that has just reconnected, and the first replica of a primary until it acknowledges the first write. Such
 * a replica therefore counts until a WAIT for it has timed out. It is then left out if it has joined since the first
 * reply, or has sent the keep-alives of a loading replica meanwhile. Otherwise it may be frozen, and still counts.
 */
final class ReplicaCensus {

    private record Probation(boolean newcomer, Duration awaited, boolean loading) {

        Probation after(Duration inVain, Unproven replica) {
            Duration total = awaited.plus(inVain);
            boolean alive = total.compareTo(replica.silence()) >= 0;
            return new Probation(newcomer, total, loading || alive || newcomer && !total.isZero());
        }
    }

    private Map<String, Probation> probations = Map.of();
    private boolean counted;
    private boolean unlisted;

    /** The arguments of the next INFO. It takes the default sections to tell migration links from hidden replicas. */
    synchronized List<String> sections() {
        return unlisted ? List.of() : List.of("replication");
    }

    /**
     * Returns how many replicas must acknowledge.
     *
     * @param inVain the timeout of the WAIT that asked for the previous count, or zero if enough replicas answered it
     */
    synchronized int count(String info, Duration inVain) {
        int count = ReplicationInfo.connectedReplicas(info);
        Map<String, Probation> next = new HashMap<>();
        for (Unproven replica : ReplicationInfo.unproven(info)) {
            Probation before = probations.get(replica.address());
            Probation now = before == null ? new Probation(counted, Duration.ZERO, false)
                    : before.after(inVain, replica);
            next.put(replica.address(), now);
            if (now.loading()) {
                count--;
            }
        }
        probations = next;
        counted = true;
        unlisted = ReplicationInfo.unlisted(info) > 0;
        return Math.max(0, count);
    }
}
