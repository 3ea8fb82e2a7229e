package io.redislock.reactor.internal.lettuce.connection;

import java.net.SocketAddress;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Decides from the Sentinels' answers whether the connection leads to a primary that they have replaced. It sends
 * nothing: {@link SentinelWatch} brings each answer, and takes the {@link Step} that is returned.
 *
 * <p>Each failover raises a number that the Sentinels share, the configuration <em>epoch</em>. Only a rise counts, so a
 * Sentinel that is stale, silent or hides its epoch moves nothing. The Sentinel that leads a failover reports the new
 * epoch beside the old address for a while. A decision therefore takes two answers: first {@link #onEpoch}, and then
 * {@link #onAddress}, for a separate question.
 *
 * <pre>
 *               a higher epoch, whose primary is another server
 *    TRUSTING --------------------------------------------------> AVOIDING the server that was in use:
 *        ^                                                        leaves it whenever the connection leads there
 *        |                                                            |
 *        +--- it is named as the primary, it was left three times ----+
 *             in vain, or all Sentinels were set up anew
 * </pre>
 *
 * <p>Leaving once is not enough, because a stale Sentinel can lead the next connection back. Leaving for ever would be
 * too much, because behind a SOCKS proxy every primary has the address of the old one.
 */
final class FailoverDetector {

    enum Step {
        STAY,
        /** Ask the same Sentinel for the address of the primary, and bring it to {@link #onAddress}. */
        ASK_FOR_ADDRESS,
        LEAVE,
        /** Stay, although the server seems to be the replaced one. */
        GIVE_UP
    }

    private static final int LEAVES_PER_FAILOVER = 3;

    private final int sentinels;
    private final Map<Integer, Long> epochBySentinel = new HashMap<>();
    /** That of the last failover that was handled; negative while unknown. */
    private long epoch;
    /** Remembered, because the connection may be down at the moment of a decision. */
    private @Nullable SocketAddress lastUsed;
    /** The state: {@code null} while TRUSTING. */
    private @Nullable SocketAddress avoided;
    private int leavesLeft;

    /** @param epoch that the first connection went by; negative if unknown */
    FailoverDetector(int sentinels, long epoch) {
        this.sentinels = sentinels;
        this.epoch = epoch;
    }

    /**
     * A Sentinel has reported its epoch.
     *
     * @param inUse where the connection leads; {@code null} while it is down
     * @param epochAtConnect that the last attempt to connect went by
     */
    synchronized Step onEpoch(int sentinel, long reported, @Nullable SocketAddress inUse, long epochAtConnect) {
        epochBySentinel.put(sentinel, reported);
        if (inUse != null) {
            lastUsed = inUse;
        }
        long highest = Collections.max(epochBySentinel.values());
        boolean allSetUpAnew = epochBySentinel.size() == sentinels && highest < epoch;
        if (epoch < 0 || allSetUpAnew) {
            // There is nothing to compare with, so rises count from here.
            epoch = highest;
            avoided = null;
        }
        // A connection that went by a later epoch has a reason to be back: that server was promoted again.
        boolean ledBack = isAvoided(inUse) && epochAtConnect <= epoch;
        return reported > epoch || reported == epoch && ledBack ? Step.ASK_FOR_ADDRESS : Step.STAY;
    }

    /**
     * The Sentinel that reported this epoch has named the primary.
     *
     * @param primary all addresses that its name resolves to
     * @param inUse where the connection leads; {@code null} while it is down
     */
    synchronized Step onAddress(long reported, List<SocketAddress> primary, @Nullable SocketAddress inUse) {
        if (reported < epoch) {
            // Another Sentinel has told of a later failover in the meantime.
            return Step.STAY;
        }
        if (reported > epoch) {
            // The first word of a failover.
            epoch = reported;
            avoided = lastUsed;
            leavesLeft = LEAVES_PER_FAILOVER;
        }
        if (primary.stream().anyMatch(this::isAvoided)) {
            // The connection had found the new primary by itself.
            avoided = null;
        }
        if (!isAvoided(inUse)) {
            return Step.STAY;
        }
        if (leavesLeft == 0) {
            avoided = null;
            return Step.GIVE_UP;
        }
        leavesLeft--;
        return Step.LEAVE;
    }

    private boolean isAvoided(@Nullable SocketAddress server) {
        return server != null && server.equals(avoided);
    }
}
