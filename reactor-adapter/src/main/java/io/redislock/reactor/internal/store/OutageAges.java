package io.redislock.reactor.internal.store;

import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/** Knows for how long each server has been failing acquisitions, without a success in between. */
public final class OutageAges {

    /** A server that gets no calls cannot show that it has recovered, or may have been replaced. */
    private static final long FORGOTTEN_AFTER_NANOS = Duration.ofMinutes(1).toNanos();

    private record Failures(long firstNanos, long lastNanos) {
    }

    private final TimeSource time;
    private final Function<String, ?> serverOf;
    private final Map<Object, Failures> byServer = new ConcurrentHashMap<>();

    OutageAges(TimeSource time, Function<String, ?> serverOf) {
        this.time = time;
        this.serverOf = serverOf;
    }

    /**
     * Returns the age of the outage of the key's server.
     *
     * @param silence how long the call has waited for an answer
     */
    public Duration onFailure(String key, Duration silence) {
        long now = time.nanoTime();
        Failures failures = byServer.merge(serverOf.apply(key), new Failures(now - silence.toNanos(), now),
                (known, latest) -> isForgotten(known) ? latest : new Failures(known.firstNanos, now));
        return Duration.ofNanos(now - failures.firstNanos);
    }

    void onSuccess(String key) {
        if (!byServer.isEmpty()) {
            byServer.remove(serverOf.apply(key));
            byServer.values().removeIf(this::isForgotten);
        }
    }

    private boolean isForgotten(Failures failures) {
        return time.nanoTime() - failures.lastNanos > FORGOTTEN_AFTER_NANOS;
    }
}
