package io.redislock.internal.protocol;

import io.redislock.LockInfo;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/**
 * The leases that are stored under one lock key, as read for an inspection.
 *
 * @param leases the remaining time of each lease in milliseconds, by owner value
 */
public record StoredLock(LockInfo.Kind kind, Map<String, Long> leases) {

    public static final StoredLock FREE = new StoredLock(LockInfo.Kind.FREE, Map.of());
    public static final long NO_EXPIRY = Long.MAX_VALUE;

    /** Matches one {@code deadline:owner} entry of a shared key, in the format that {@code shared.lua} describes. */
    private static final Pattern LEASE_PATTERN = Pattern.compile(" ([-\\d]\\d{13}):(\\S{32})");

    /** Parses the value of an existing key. {@code pttl} is in milliseconds, or -1 if the key has no expiry. */
    public static StoredLock parse(String value, long pttl) {
        boolean permits = value.startsWith(SharingMode.VALUE_PREFIX + "permits");
        List<MatchResult> listed = permits || value.startsWith(SharingMode.READERS.redisValuePrefix())
                ? LEASE_PATTERN.matcher(value).results().toList() : List.of();
        if (listed.isEmpty() || pttl < 0) {
            return new StoredLock(LockInfo.Kind.EXCLUSIVE, Map.of(value, pttl < 0 ? NO_EXPIRY : pttl));
        }
        long now = Long.parseLong(listed.get(listed.size() - 1).group(1)) - pttl;
        Map<String, Long> leases = new LinkedHashMap<>();
        listed.forEach(lease -> leases.put(lease.group(2), Long.parseLong(lease.group(1)) - now));
        return ofSharedLeases(permits, leases);
    }

    /** Leaves out expired leases and a waiting writer's mark, because they are not holders. */
    public static StoredLock ofSharedLeases(boolean permits, Map<String, Long> listed) {
        Map<String, Long> leases = new LinkedHashMap<>(listed);
        leases.remove(SharingMode.WAITING_WRITER_OWNER);
        leases.values().removeIf(millis -> millis <= 0);
        return leases.isEmpty() ? FREE : new StoredLock(permits ? LockInfo.Kind.PERMITS : LockInfo.Kind.READ, leases);
    }

    /**
     * Merges what the servers of a Redlock have stored for one key. A lease counts for as long as {@code quorum}
     * servers will still have it: with a quorum of 2 and copies that expire in 9, 7 and 4 seconds, it has 7 seconds
     * left.
     */
    public static StoredLock mergeByQuorum(int quorum, List<StoredLock> servers) {
        LockInfo.Kind kind = LockInfo.Kind.FREE;
        Map<String, Long> leases = new LinkedHashMap<>();
        for (StoredLock server : servers) {
            for (String owner : server.leases.keySet()) {
                List<Long> longestFirst = servers.stream().map(each -> each.leases.get(owner))
                        .filter(Objects::nonNull).sorted(Comparator.reverseOrder()).toList();
                if (longestFirst.size() >= quorum) {
                    leases.put(owner, longestFirst.get(quorum - 1));
                    kind = server.kind;
                }
            }
        }
        return new StoredLock(kind, leases);
    }
}
