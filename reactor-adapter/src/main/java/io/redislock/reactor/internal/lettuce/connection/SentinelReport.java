package io.redislock.reactor.internal.lettuce.connection;

import java.util.Map;

/**
 * What one Sentinel says of the primary. The address is the one that it announces, which may not be the socket's.
 *
 * @param peers how many other Sentinels it has met at that primary, whether or not they still answer
 * @param failingOver whether it leads a failover, during which it lists the old primary even with the new epoch
 */
record SentinelReport(String host, int port, long epoch, int peers, boolean failingOver) {

    /** Stands for the epoch and the peers where the ACL denies {@code SENTINEL MASTER}. */
    static final int UNKNOWN = -1;

    static SentinelReport parse(Map<String, String> master) {
        return new SentinelReport(master.getOrDefault("ip", ""), Integer.parseInt(master.getOrDefault("port", "0")),
                Long.parseLong(master.getOrDefault("config-epoch", "0")),
                Integer.parseInt(master.getOrDefault("num-other-sentinels", String.valueOf(UNKNOWN))),
                master.getOrDefault("flags", "").contains("failover"));
    }

    static SentinelReport ofAddress(String host, int port) {
        return new SentinelReport(host, port, UNKNOWN, UNKNOWN, false);
    }

    String address() {
        return host + ":" + port;
    }

    boolean agreesWith(SentinelReport other) {
        return epoch == other.epoch && port == other.port && host.equals(other.host);
    }

    /** Whether the address is known to belong to the epoch. */
    boolean isSettled() {
        return epoch != UNKNOWN && !failingOver;
    }
}
