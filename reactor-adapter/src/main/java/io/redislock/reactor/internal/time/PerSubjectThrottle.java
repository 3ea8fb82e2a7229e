package io.redislock.reactor.internal.time;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * Limits how often something is done, such as logging a warning. Each subject, such as a key or the cause of a failure,
 * is allowed once per interval, and only a limited number of subjects are allowed within one interval.
 */
public final class PerSubjectThrottle {

    private final TimeSource time;
    private final long intervalNanos;
    private final int maxSubjects;
    @GuardedBy("this")
    private final Map<String, Long> lastAllowedNanos = new HashMap<>();

    public PerSubjectThrottle(TimeSource time, Duration interval, int maxSubjects) {
        this.time = time;
        this.intervalNanos = interval.toNanos();
        this.maxSubjects = maxSubjects;
    }

    public synchronized boolean tryAcquire(String subject) {
        long now = time.nanoTime();
        lastAllowedNanos.values().removeIf(then -> now - then >= intervalNanos);
        return lastAllowedNanos.size() < maxSubjects && lastAllowedNanos.putIfAbsent(subject, now) == null;
    }
}
