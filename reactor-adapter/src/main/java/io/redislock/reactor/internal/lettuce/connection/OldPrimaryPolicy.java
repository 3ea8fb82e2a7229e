package io.redislock.reactor.internal.lettuce.connection;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.SocketAddress;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Decides for {@link OldPrimaryDisconnector} whether a failover has replaced the server in use. Only a
 * rise of the epoch counts as a failover, so a Sentinel that reports an old epoch or none causes no disconnect.
 *
 * <p>After a failover, an outdated Sentinel can direct the new connection back to the old primary. This class therefore
 * remembers the old primary's address, and requests a disconnect whenever the connection leads there. It forgets that
 * address when:
 * <ul>
 * <li>a Sentinel names that server as the primary again;
 * <li>all Sentinels report a lower epoch than before, which means that they were set up anew; or
 * <li>the connection still leads there after three disconnects. This limit prevents endless disconnects behind a SOCKS
 *     proxy, where the new primary appears to have the old primary's address.
 * </ul>
 */
final class OldPrimaryPolicy {

    enum Decision {
        STAY,
        /** Pass the resolved addresses of that Sentinel's primary to {@link #decideWhetherToDisconnect}. */
        QUERY_ADDRESS,
        DISCONNECT,
        /** Keep the connection, because repeated disconnects have led back to the same address. */
        GIVE_UP
    }

    private static final int MAX_DISCONNECTS_PER_FAILOVER = 3;

    private final int sentinelCount;
    @GuardedBy("this")
    private final Map<Integer, Long> epochBySentinel = new HashMap<>();
    /** The epoch above which a report means a failover, at first that of the first connection; negative if unknown. */
    @GuardedBy("this")
    private long epoch;
    /**
     * When a Sentinel reports a failover, this server is presumed to be the old primary. The address is saved in
     * advance, because the connection may be down by then.
     */
    @GuardedBy("this")
    private @Nullable SocketAddress lastUsedAddress;
    @GuardedBy("this")
    private @Nullable SocketAddress avoidedAddress;
    @GuardedBy("this")
    private int disconnectsLeft;

    OldPrimaryPolicy(int sentinelCount, long epoch) {
        this.sentinelCount = sentinelCount;
        this.epoch = epoch;
    }

    /**
     * Decides whether to query the Sentinel for the primary's address.
     *
     * @param addressInUse {@code null} while the connection is down
     * @param epochAtConnect the highest epoch that the Sentinels reported during the last attempt to connect
     */
    synchronized Decision evaluateSentinelEpoch(int sentinel, long reportedEpoch,
            @Nullable SocketAddress addressInUse, long epochAtConnect) {
        epochBySentinel.put(sentinel, reportedEpoch);
        if (addressInUse != null) {
            lastUsedAddress = addressInUse;
        }
        long highest = Collections.max(epochBySentinel.values());
        boolean allSentinelsReset = epochBySentinel.size() == sentinelCount && highest < epoch;
        if (epoch < 0 || allSentinelsReset) {
            epoch = highest;
            avoidedAddress = null;
        }
        // Being back on the old primary is no mistake if the Sentinels reported a second failover during the reconnect,
        // which may have made that server the primary again.
        boolean backOnOldPrimary = isReplacedPrimary(addressInUse) && epochAtConnect <= epoch;
        return reportedEpoch > epoch || reportedEpoch == epoch && backOnOldPrimary ? Decision.QUERY_ADDRESS
                : Decision.STAY;
    }

    /**
     * Follows {@link Decision#QUERY_ADDRESS}.
     *
     * @param primary all addresses that the primary's host name resolves to
     */
    synchronized Decision decideWhetherToDisconnect(long reportedEpoch, List<SocketAddress> primary,
            @Nullable SocketAddress addressInUse) {
        if (reportedEpoch < epoch) {
            // Another Sentinel has reported a later failover in the meantime.
            return Decision.STAY;
        }
        if (reportedEpoch > epoch) {
            epoch = reportedEpoch;
            avoidedAddress = lastUsedAddress;
            disconnectsLeft = MAX_DISCONNECTS_PER_FAILOVER;
        }
        if (primary.stream().anyMatch(this::isReplacedPrimary)) {
            avoidedAddress = null;
        }
        if (!isReplacedPrimary(addressInUse)) {
            return Decision.STAY;
        }
        if (disconnectsLeft == 0) {
            avoidedAddress = null;
            return Decision.GIVE_UP;
        }
        disconnectsLeft--;
        return Decision.DISCONNECT;
    }

    @SuppressWarnings("GuardedBy") // Every caller holds the monitor, but the checker cannot follow anyMatch.
    private boolean isReplacedPrimary(@Nullable SocketAddress server) {
        return server != null && server.equals(avoidedAddress);
    }
}
