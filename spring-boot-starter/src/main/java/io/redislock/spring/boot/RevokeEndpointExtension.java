package io.redislock.spring.boot;

import io.redislock.LocalHold;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.inspection.LocalHolds;
import java.security.Principal;
import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.springframework.boot.actuate.endpoint.InvalidEndpointRequestException;
import org.springframework.boot.actuate.endpoint.SecurityContext;
import org.springframework.boot.actuate.endpoint.annotation.DeleteOperation;
import org.springframework.boot.actuate.endpoint.annotation.Selector;
import org.springframework.boot.actuate.endpoint.web.annotation.EndpointWebExtension;
import reactor.core.publisher.Mono;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/**
 * Adds {@code DELETE} operations, which revoke a lock, to the {@link RedisLocksEndpoint}. They are in a separate bean
 * that must be enabled explicitly, so that merely exposing the endpoint gives read-only access.
 */
@EndpointWebExtension(endpoint = RedisLocksEndpoint.class)
record RevokeEndpointExtension(ReactiveRedisLocks locks) {

    /**
     * How long to wait for Redis to list the holders of a key that this instance could not revoke. The list is only a
     * hint in the response, so a Redis outage must not delay the response for long.
     */
    private static final Duration INSPECT_TIMEOUT = Duration.ofSeconds(1);

    @DeleteOperation
    Mono<Map<String, Object>> revokeByPath(SecurityContext security,
            @Selector(match = Selector.Match.ALL_REMAINING) String... path) {
        return revoke(security, String.join("/", path));
    }

    @DeleteOperation
    Mono<Map<String, Object>> revoke(SecurityContext security, String key) {
        Principal user = security.getPrincipal();
        LOG.warn("Revoking the lock " + WireText.shown(key) + " was requested through Actuator by "
                + (user == null ? "an anonymous user" : WireText.shown(String.valueOf(user.getName()))));
        List<Duration> expiries = new CopyOnWriteArrayList<>();
        try {
            return locks.revoke(key)
                    .contextWrite(context -> context.put(LocalHolds.ON_REVOKED, (Consumer<Duration>) expiries::add))
                    .flatMap(revoked -> revoked ? Mono.just(buildRevokedResponse(key, expiries))
                            : buildNotRevokedResponseWithHolders(key));
        } catch (IllegalArgumentException badKey) {
            throw new InvalidEndpointRequestException("Not the key of a lock", "Not the key of a lock", badKey);
        }
    }

    /**
     * Builds the response to a successful revocation, without querying Redis. The response has at most one of these
     * fields:
     * <ul>
     * <li>{@code waitsFor} names what must finish before the lock is released: a cancelled function, a rollback or a
     *     commit. No time can be given, because the lease is renewed until then.
     * <li>Otherwise, {@code freeIn} gives the time until the key is free, if that time is known.
     * </ul>
     */
    private Map<String, Object> buildRevokedResponse(String key, List<Duration> expiries) {
        return locks.holds().stream().filter(held -> held.revoked() && held.key().equals(key))
                .map(LocalHold::waitsFor).max(Comparator.naturalOrder())
                .filter(stage -> stage != LocalHold.Stage.WORK)
                .map(stage -> buildResponseBodyWithField(true, "waitsFor", stage))
                .or(() -> expiries.stream().max(Comparator.naturalOrder())
                        .map(time -> buildResponseBodyWithField(true, "freeIn", time)))
                .orElse(Map.of("revoked", true));
    }

    private Mono<Map<String, Object>> buildNotRevokedResponseWithHolders(String key) {
        return locks.inspect(key).map(info -> buildResponseBodyWithField(false, "holders", info.holders()))
                .onErrorComplete().timeout(INSPECT_TIMEOUT, Mono.empty()).defaultIfEmpty(Map.of("revoked", false));
    }

    private static Map<String, Object> buildResponseBodyWithField(boolean revoked, String field, Object value) {
        Map<String, Object> response = new LinkedHashMap<>(Map.of("revoked", revoked));
        response.put(field, value);
        return response;
    }
}
