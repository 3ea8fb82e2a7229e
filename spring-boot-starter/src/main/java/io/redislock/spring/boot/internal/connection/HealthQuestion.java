package io.redislock.spring.boot.internal.connection;

import io.redislock.Outage;
import io.redislock.reactor.ReactiveRedisLocks;
import java.util.LinkedHashMap;
import java.util.Map;
import reactor.core.publisher.Mono;

/**
 * The health check of locks: reads one key that is never locked, over the connection of the locks. It shows that Redis
 * answers there in time, but not that it would accept a write. So the details name the last outage.
 */
public final class HealthQuestion {

    /** Under the configured prefix, so that a Redis user with access to the keys of locks only may read it. */
    static final String KEY = "redislock-health";

    public static final String DESCRIPTION = "Redis locks are not available";

    private HealthQuestion() {
    }

    /**
     * Asks once, and emits the details for the health endpoint. Fails with
     * {@link io.redislock.LockUnavailableException} when there is no answer within the default command timeout of the
     * locks.
     */
    public static Mono<Map<String, Object>> ask(ReactiveRedisLocks locks) {
        return Mono.defer(() -> {
            long asked = System.nanoTime();
            return locks.query(KEY).then(Mono.fromCallable(() -> {
                Map<String, Object> details = new LinkedHashMap<>();
                details.put("answeredInMillis", (System.nanoTime() - asked) / 1_000_000);
                details.put("notifications", locks.notifications());
                locks.lastOutage().ifPresent(outage -> details.put("lastOutage", described(outage)));
                return details;
            }));
        });
    }

    /** As text, which needs no support from the application's JSON mapper. */
    private static Map<String, String> described(Outage outage) {
        Map<String, String> described = new LinkedHashMap<>();
        described.put("cause", outage.cause());
        described.put("lastFailure", outage.lastFailure().toString());
        outage.recovered().ifPresent(at -> described.put("recovered", at.toString()));
        return described;
    }
}
