package io.redislock.reactor.internal.holding;

/** Receives the events of held leases, so that the local waiters for the same key can react. */
public interface LocalWaitersLeaseListener {

    boolean isAwaited(String keyOnTheWire);

    void handOffOrRelease(HolderRelease release);

    /** An attempt that is sent from now on normally runs after the release. */
    void onReleaseSent(HeldLease lease);

    void onReleaseReply(String keyOnTheWire);

    void onLeaseLost(HeldLease lease);

    /** Reports that the key may have changed in Redis, so that local waiters and holders check it again. */
    void changed(String keyOnTheWire);
}
