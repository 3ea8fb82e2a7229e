package io.redislock.reactor.internal.kept;

import io.redislock.LockOptions;
import java.util.List;
import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

/**
 * Tells the engine about the transactions around a call. Call it on the subscribing thread, because a blocking
 * transaction is bound to its thread.
 */
public interface TransactionFinder {

    /**
     * The owners around one call, innermost first.
     *
     * @param firstKeeps whether the first is to keep the call's lease. The call may only join the leases of the others.
     * @param awaited whether the owners are known to wait for the call. If not, the call joins none of their leases,
     *     because it may be a background job that cannot see their uncommitted writes.
     */
    record Owners(List<LeaseOwner> all, boolean firstKeeps, boolean awaited) {

        public static final Owners NONE = new Owners(List.of(), false, true);
    }

    /** Precedes every acquisition, also a reentrant one. */
    default void beforeAcquisition(ContextView context, LockOptions options) {
    }

    /**
     * Whether a transaction around the call keeps a lease. The drain waits for such a transaction, and therefore admits
     * its calls.
     */
    default boolean keepsLease(ContextView context, @Nullable Object subscriber) {
        return false;
    }

    /**
     * @param subscriber the acquisition's subscriber
     * @throws IllegalStateException if no lock may be acquired in the transaction
     */
    default Owners findAround(ContextView context, Object subscriber, String key, LockOptions options) {
        return Owners.NONE;
    }

    /** Returns the transaction that has to keep a bare handle's lease if it is released now. */
    default @Nullable LeaseOwner findAroundRelease(ContextView context) {
        return null;
    }
}
