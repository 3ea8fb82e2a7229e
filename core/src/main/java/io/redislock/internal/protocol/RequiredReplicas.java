package io.redislock.internal.protocol;

import io.redislock.LockOptions;

/** The replicas that must acknowledge a write to a lock's key: either a fixed number, or all that are connected. */
public record RequiredReplicas(int count, boolean allConnected) {

    public static RequiredReplicas of(LockOptions options) {
        return new RequiredReplicas(options.replicas(), options.isConnectedReplicas());
    }

    public static boolean areRequiredBy(LockOptions options) {
        return options.replicas() > 0 || options.isConnectedReplicas();
    }

    /**
     * A lease with {@code replicas(n)} never meets {@code connectedReplicas()}, nor the other way round, because more
     * or fewer than {@code n} replicas may be connected.
     */
    public boolean areCoveredBy(LockOptions heldOptions) {
        return allConnected ? heldOptions.isConnectedReplicas() : count <= heldOptions.replicas();
    }

    public String describeOption() {
        return allConnected ? "connectedReplicas()" : "replicas(" + count + ")";
    }
}
