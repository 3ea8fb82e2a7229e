package io.redislock.reactor.internal.lettuce.command;

import java.util.List;

/** An answer that another server may not give: this one accepts no writes now, whatever they are. */
public final class Refusal {

    /**
     * A replica, one without its primary, one that loads its data, a primary that has too few replicas, and a master
     * that has lost its Cluster.
     */
    private static final List<String> REFUSALS =
            List.of("READONLY ", "MASTERDOWN ", "LOADING ", "NOREPLICAS ", "CLUSTERDOWN The cluster is down");

    private Refusal() {
    }

    /** Whether this error of Redis is one. Redis 6.2 wraps the error of a command inside a script. */
    public static boolean isOne(String error) {
        return REFUSALS.stream().anyMatch(error::contains);
    }
}
