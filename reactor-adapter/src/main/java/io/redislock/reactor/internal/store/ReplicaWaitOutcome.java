package io.redislock.reactor.internal.store;

public enum ReplicaWaitOutcome {

    ACKNOWLEDGED,
    /** The options require all connected replicas, but none is connected. */
    NO_REPLICA,
    /**
     * The wait was cut short by a reconnect or a change of the server's role. A failover may have lost the write, so a
     * new command must check that the current primary has it.
     */
    INTERRUPTED
}
