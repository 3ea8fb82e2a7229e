package io.redislock.reactor.internal.lettuce.connection;

import java.net.SocketAddress;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether to disconnect from a Redis server because a failover has replaced it as the primary. This class only
 * decides: {@link SentinelReplacedPrimaryDisconnector} polls the Sentinels, passes in their replies and disconnects.
 *
 * <p>Sentinels report a configuration <em>epoch</em>, a number that rises with each failover. Only a rise counts as a
 * failover, so a Sentinel that reports an old epoch or none causes no disconnect.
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
final class SentinelFailoverDisconnectPolicy {

    enum Decision {
        STAY,
        /**
         * Query the same Sentinel with {@code SENTINEL GET-MASTER-ADDR-BY-NAME}, and pass the reply to
         * {@link #decideWhetherToDisconnect}. The earlier reply to {@code SENTINEL MASTER} also names the primary, but
         * can be outdated during a failover.
         */
        QUERY_ADDRESS,
        DISCONNECT,
        /**
         * Keep the connection although it seems to lead to the replaced primary, because repeated disconnects have led
         * back to the same address.
         */
        GIVE_UP
    }

    private static final int MAX_DISCONNECTS_PER_FAILOVER = 3;

    private final int sentinelCount;
    private final Map<Integer, Long> epochBySentinel = new HashMap<>();
    /** The configuration epoch of the last failover that was handled; negative while it is unknown. */
    private long epoch;
    /**
     * The address of the Redis server to which this process was last seen to be connected. When a Sentinel reports a
     * failover, this server is presumed to be the old primary. The connection may be down by then, so the address is
     * saved in advance.
     */
    private @Nullable SocketAddress lastUsedAddress;
    /**
     * The address of the server that was the primary before the last failover. While the field is set, this policy
     * requests a disconnect whenever the connection leads to that address. It is {@code null} if there is no such
     * server to stay away from.
     */
    private @Nullable SocketAddress avoidedAddress;
    private int disconnectsLeft;

    /**
     * Creates a policy that has not seen a failover yet.
     *
     * @param epoch the Sentinels' configuration epoch (a number that rises with each failover) when the first
     *     connection was opened; negative if unknown
     */
    SentinelFailoverDisconnectPolicy(int sentinelCount, long epoch) {
        this.sentinelCount = sentinelCount;
        this.epoch = epoch;
    }

    /**
     * Records the configuration epoch that a Sentinel has reported, and decides whether to query that Sentinel for the
     * primary's address.
     *
     * @param addressInUse the address to which the connection leads; {@code null} while the connection is down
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
            // Take the highest reported epoch as the new baseline, above which an epoch means a failover. Either there
            // was no baseline yet, or all Sentinels were reset and now report lower epochs.
            epoch = highest;
            avoidedAddress = null;
        }
        // Check whether this process has left a replaced primary, but then reconnected to that same server by mistake.
        // It does not count as a mistake if the Sentinels reported a second failover (a higher epoch) during the
        // reconnect. That failover may have made the server the primary again.
        boolean backOnOldPrimary = isReplacedPrimary(addressInUse) && epochAtConnect <= epoch;
        return reportedEpoch > epoch || reportedEpoch == epoch && backOnOldPrimary ? Decision.QUERY_ADDRESS
                : Decision.STAY;
    }

    /**
     * Decides whether to disconnect from the Redis server in use, because a failover has replaced it. Called when a
     * Sentinel has reported its configuration epoch, a number that rises with each failover, and has then named the
     * primary.
     *
     * @param primary all addresses that the primary's host name resolves to
     * @param addressInUse the address of the server in use; {@code null} while the connection is down
     */
    synchronized Decision decideWhetherToDisconnect(long reportedEpoch, List<SocketAddress> primary,
            @Nullable SocketAddress addressInUse) {
        if (reportedEpoch < epoch) {
            // Another Sentinel has reported a later failover in the meantime.
            return Decision.STAY;
        }
        if (reportedEpoch > epoch) {
            // A new failover has happened. Assume that it replaced the server that this connection last used, and avoid
            // that server.
            epoch = reportedEpoch;
            avoidedAddress = lastUsedAddress;
            disconnectsLeft = MAX_DISCONNECTS_PER_FAILOVER;
        }
        if (primary.stream().anyMatch(this::isReplacedPrimary)) {
            // Sentinel says that the server we are avoiding is in fact the primary, so stop avoiding it.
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

    private boolean isReplacedPrimary(@Nullable SocketAddress server) {
        return server != null && server.equals(avoidedAddress);
    }
}
