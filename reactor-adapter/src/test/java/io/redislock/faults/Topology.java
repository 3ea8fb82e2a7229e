package io.redislock.faults;

import io.redislock.LockOptions;
import java.util.Locale;

/** Where Redis runs, and whether locks wait for its replicas. */
enum Topology {

    SINGLE, SENTINEL, CLUSTER, REDLOCK,
    /** Every lock waits for all replicas, so a failover excuses nothing. */
    SENTINEL_REPLICAS, CLUSTER_REPLICAS;

    /** As in {@code -Dtopology}. */
    String argument() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Whether there are fencing tokens. */
    boolean isFenced() {
        return this != REDLOCK;
    }

    boolean has(CallRole role) {
        return this != REDLOCK || role != CallRole.PERMIT;
    }

    boolean isCluster() {
        return this == CLUSTER || this == CLUSTER_REPLICAS;
    }

    boolean waitsForReplicas() {
        return options().replicas() > 0;
    }

    /** What the options of every call start from. */
    LockOptions options() {
        return LockOptions.defaults().replicas(switch (this) {
            case SENTINEL_REPLICAS -> ServersWithSentinels.REPLICAS;
            case CLUSTER_REPLICAS -> ServersOfACluster.REPLICAS;
            default -> 0;
        });
    }

    Servers start() {
        return switch (this) {
            case SINGLE -> new SingleServer();
            case SENTINEL, SENTINEL_REPLICAS -> new ServersWithSentinels(waitsForReplicas());
            case CLUSTER, CLUSTER_REPLICAS -> new ServersOfACluster(waitsForReplicas());
            case REDLOCK -> new IndependentServers();
        };
    }
}
