package io.redislock.test.internal;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.StoredLock;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;

/** The leases on a shared key, as {@code shared.lua} keeps them in Redis. This class is not thread-safe. */
final class InMemorySharedKey {

    private final SharingMode sharing;
    private final LongSupplier nanoClock;
    private final Map<String, Long> deadlinesByOwner = new HashMap<>();

    InMemorySharedKey(SharingMode sharing, LongSupplier nanoClock) {
        this.sharing = sharing;
        this.nanoClock = nanoClock;
    }

    SharingMode sharing() {
        return sharing;
    }

    long latestLeaseExpiryNanos() {
        return pruneAndGetLeases().values().stream().max(Long::compare).orElse(Long.MIN_VALUE);
    }

    Duration timeUntilLastHolderExpires() {
        return Duration.ofNanos(pruneAndGetLeases().entrySet().stream()
                .filter(lease -> !lease.getKey().equals(SharingMode.WAITING_WRITER_OWNER))
                .mapToLong(lease -> lease.getValue() - nanoClock.getAsLong()).reduce(0, Math::max));
    }

    StoredLock toStoredLock() {
        Map<String, Long> millis = new HashMap<>(pruneAndGetLeases());
        millis.replaceAll((owner, deadline) -> (deadline - nanoClock.getAsLong()) / 1_000_000);
        return StoredLock.ofSharedLeases(sharing.kind() == SharingMode.Kind.PERMITS, millis);
    }

    int leaseCount() {
        return pruneAndGetLeases().size();
    }

    boolean hasLeaseOf(String owner) {
        return pruneAndGetLeases().containsKey(owner);
    }

    boolean hasOnlyWaitingWriter() {
        return pruneAndGetLeases().keySet().equals(Set.of(SharingMode.WAITING_WRITER_OWNER));
    }

    AcquireReply acquireLeases(List<OwnerToken> tokens, int limit, Duration expiry) {
        Long writerDeadline = pruneAndGetLeases().get(SharingMode.WAITING_WRITER_OWNER);
        int admitted = 0;
        for (OwnerToken token : tokens) {
            if (!deadlinesByOwner.containsKey(token.value())
                    && (writerDeadline != null || deadlinesByOwner.size() >= limit)) {
                break;
            }
            deadlinesByOwner.putIfAbsent(token.value(), nanoClock.getAsLong() + expiry.toNanos());
            admitted++;
        }
        if (admitted > 0) {
            return AcquireReply.admitted(admitted, writerDeadline == null && deadlinesByOwner.size() < limit);
        }
        long nextFreeNanos = writerDeadline != null ? writerDeadline
                : deadlinesByOwner.values().stream().sorted().toList().get(deadlinesByOwner.size() - limit);
        return AcquireReply.busy(Duration.ofNanos(Math.max(0, nextFreeNanos - nanoClock.getAsLong())));
    }

    /** Returns false, and changes nothing, if {@code neverShorten} is set and the lease already lasts that long. */
    boolean tryAddOrUpdateLease(String owner, Duration expiry, boolean neverShorten) {
        long deadline = nanoClock.getAsLong() + expiry.toNanos();
        if (neverShorten && pruneAndGetLeases().getOrDefault(owner, Long.MIN_VALUE) >= deadline) {
            return false;
        }
        deadlinesByOwner.put(owner, deadline);
        return true;
    }

    /** Returns whether any lease is left. */
    boolean retainLeases(Set<String> owners) {
        deadlinesByOwner.keySet().retainAll(owners);
        return !pruneAndGetLeases().isEmpty();
    }

    private Map<String, Long> pruneAndGetLeases() {
        long nanos = nanoClock.getAsLong();
        deadlinesByOwner.values().removeIf(deadline -> deadline <= nanos);
        return deadlinesByOwner;
    }
}
