package io.redislock.reactor.internal.lettuce.sentinel;

import java.time.Duration;
import java.util.Map;

/**
 * What one Sentinel says of the primary. The address is the one that it announces, which may not be the socket's.
 *
 * @param replicas how many replicas it knows of, whether or not they still answer
 * @param peers how many other Sentinels it knows of, whether or not they still answer
 */
public record SentinelReport(String host, int port, long epoch, Contact contact, int replicas, int peers) {

    /** The Sentinel's own contact with that primary. */
    public enum Contact {
        /** It may have restarted on a placeholder address, as Sentinels do under a Kubernetes operator. */
        NEVER,
        UP,
        /** The server does not answer, or calls itself a replica. */
        DOWN,
        /** The Sentinel tells only the address, usually because its ACL denies {@code SENTINEL MASTER}. */
        HIDDEN
    }

    /** Before the first INFO, its age is 0, or counts from 1970 in older versions of Redis. */
    private static final long IMPOSSIBLE_INFO_AGE_MILLIS = Duration.ofDays(30 * 365).toMillis();

    static SentinelReport parse(Map<String, String> master) {
        return new SentinelReport(master.getOrDefault("ip", ""), Integer.parseInt(master.getOrDefault("port", "0")),
                Long.parseLong(master.getOrDefault("config-epoch", "0")), contactIn(master),
                Integer.parseInt(master.getOrDefault("num-slaves", "0")),
                Integer.parseInt(master.getOrDefault("num-other-sentinels", "0")));
    }

    /** RESET and a failover clear the run ID until the next INFO, but keep the age of the last one. */
    private static Contact contactIn(Map<String, String> master) {
        long infoAge = Long.parseLong(master.getOrDefault("info-refresh", "0"));
        if ("".equals(master.get("runid")) && (infoAge == 0 || infoAge > IMPOSSIBLE_INFO_AGE_MILLIS)) {
            return Contact.NEVER;
        }
        return master.getOrDefault("flags", "").contains("s_down") || "slave".equals(master.get("role-reported"))
                ? Contact.DOWN : Contact.UP;
    }

    /** A hidden epoch counts as the lowest that it can be. */
    public static SentinelReport ofAddress(String host, int port) {
        return new SentinelReport(host, port, 0, Contact.HIDDEN, 0, 0);
    }

    SentinelReport withAddressOf(SentinelReport other) {
        return new SentinelReport(other.host, other.port, epoch, contact, replicas, peers);
    }

    String address() {
        return host + ":" + port;
    }

    public boolean hasAddressOf(SentinelReport other) {
        return port == other.port && host.equals(other.host);
    }

    public boolean agreesWith(SentinelReport other) {
        return epoch == other.epoch && hasAddressOf(other);
    }

    public boolean showsEpoch() {
        return contact != Contact.HIDDEN;
    }

    boolean mayHaveReachedPrimary() {
        return contact != Contact.NEVER;
    }

    boolean looksStray() {
        return showsEpoch() && (replicas == 0 || peers == 0);
    }
}
