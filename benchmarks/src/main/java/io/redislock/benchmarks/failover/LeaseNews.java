package io.redislock.benchmarks.failover;

import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.Collectors;

import io.redislock.LockListener;
import io.redislock.LockLoss;

/** What an application was told of its renewed leases, and when. Other locks do not count. */
final class LeaseNews implements LockListener {

    /** The {@link io.redislock.LockOptions#name(String)} of the leases. */
    static final String NAME = "renewed";

    private enum Kind { EXTENDED, SUSPECT, LOST }

    private record News(Kind kind, String key, long nanos) {}

    private final Queue<News> all = new ConcurrentLinkedQueue<>();

    @Override
    public void extended(String name, String key) {
        add(Kind.EXTENDED, name, key);
    }

    @Override
    public void suspect(String name, String key) {
        add(Kind.SUSPECT, name, key);
    }

    @Override
    public void lost(String name, String key, LockLoss reason, Duration heldFor) {
        add(Kind.LOST, name, key);
    }

    private void add(Kind kind, String name, String key) {
        if (name.equals(NAME)) {
            all.add(new News(kind, key, System.nanoTime()));
        }
    }

    /** How many leases were extended after that moment, or are lost. */
    long settled(long since) {
        return all.stream()
                .filter(news -> news.kind == Kind.LOST || news.kind == Kind.EXTENDED && news.nanos - since > 0)
                .map(News::key)
                .distinct()
                .count();
    }

    /** The longest time from that moment to the first news of a lease, in milliseconds. */
    double longestSilence(long since) {
        return all.stream()
                .filter(news -> news.nanos - since > 0)
                .collect(Collectors.toMap(News::key, news -> news.nanos - since, Math::min))
                .values().stream()
                .mapToLong(Long::longValue).max().orElse(0) / 1e6;
    }

    /** From that moment to the last loss, in milliseconds; 0 without one. */
    double lastLoss(long since) {
        return all.stream()
                .filter(news -> news.kind == Kind.LOST)
                .mapToLong(news -> news.nanos - since).max().orElse(0) / 1e6;
    }
}
