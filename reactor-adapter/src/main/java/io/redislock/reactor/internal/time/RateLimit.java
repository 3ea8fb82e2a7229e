package io.redislock.reactor.internal.time;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** Keeps warnings from flooding the log: within one gap it allows each subject once, and only a few subjects. */
public final class RateLimit {

    private final Time time;
    private final long gapNanos;
    private final int mostSubjects;
    private final Map<String, Long> allowedNanos = new HashMap<>();

    public RateLimit(Time time, Duration gap, int mostSubjects) {
        this.time = time;
        this.gapNanos = gap.toNanos();
        this.mostSubjects = mostSubjects;
    }

    /** Whether to log now. If so, the gap for this subject begins. */
    public synchronized boolean allows(String subject) {
        long now = time.nanoTime();
        allowedNanos.values().removeIf(then -> now - then >= gapNanos);
        return allowedNanos.size() < mostSubjects && allowedNanos.putIfAbsent(subject, now) == null;
    }
}
