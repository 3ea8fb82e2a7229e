package io.redislock.reactor.threads;

/** Where Redis runs. Each has connections and timers of its own. */
enum Topology {
    SINGLE, CLUSTER, SENTINEL, REDLOCK,
    /** One server, and every lock waits for its replica. */
    REPLICA
}
