package io.redislock.reactor.internal.holding;

/**
 * Is told when a held lease is released, lost or changed, so that the calls of this process that wait for the same key
 * can react.
 */
public interface LocalWaitersLeaseListener {

    /** Returns whether any call of this process is waiting for the key. */
    boolean isAwaited(String keyOnTheWire);

    /** Hands the lease off to the next local waiter if possible, and otherwise releases the key in Redis. */
    void handOffOrRelease(HolderRelease release);

    /**
     * Reports that the lease's release has just been sent. An attempt to acquire the key that is sent from now on
     * normally runs after that release.
     */
    void onReleaseSent(HeldLease lease);

    void onReleaseReply(String keyOnTheWire);

    void onLeaseLost(HeldLease lease);

    /** Reports that the key may have changed in Redis, so that local waiters and holders check it again. */
    void changed(String keyOnTheWire);
}
