package io.redislock.reactor.micrometer;

import io.micrometer.observation.ObservationRegistry;
import io.redislock.LocalHold;
import io.redislock.LockInfo;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.Outage;
import io.redislock.reactor.LocksInUse;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.flight.SingleFlight;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/**
 * Locks whose waiting and holding are observed, so that a trace shows how long each took. Wraps the locks of an
 * application, once:
 *
 * <pre>{@code
 * ReactiveRedisLocks locks = new ObservedLocks(ReactiveRedisLocks.create(redisClient), observationRegistry);
 * }</pre>
 *
 * <table>
 * <caption>Observations</caption>
 * <tr><th>name</th><th>from</th><th>to</th><th>{@code outcome}</th></tr>
 * <tr><td>{@code redislock.wait}</td><td>the subscription</td><td>the outcome of the acquisition</td>
 *     <td>acquired, not_acquired, unavailable, abandoned</td></tr>
 * <tr><td>{@code redislock.lease}</td><td>the acquisition</td><td>the answer to {@link RedisLock#release()}</td>
 *     <td>released, lost</td></tr>
 * </table>
 *
 * <p>Both have the tag {@code lock}, which is {@link LockOptions#name(String)}, and the key as a value of high
 * cardinality. Their parent is the observation in the subscriber's Reactor context, else that of the subscribing
 * thread. The work of {@code withLock} finds the lease in its own context, so what it does is shown below the lease.
 * Commands that are sent by hand are not observed.
 */
public final class ObservedLocks implements ReactiveRedisLocks {

    private final ReactiveRedisLocks locks;
    private final ObservationRegistry registry;

    /**
     * @param locks closed with these
     * @param registry where observations are made
     */
    public ObservedLocks(ReactiveRedisLocks locks, ObservationRegistry registry) {
        this.locks = Objects.requireNonNull(locks, "locks");
        this.registry = Objects.requireNonNull(registry, "registry");
    }

    @Override
    public Mono<RedisLock> acquire(String key, LockOptions options) {
        return observed(key, options, locks.acquire(key, options));
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        return observed(key, options, locks.acquireOrFail(key, options));
    }

    /** No operator here may drop the lock, or fail while it has it. */
    private Mono<RedisLock> observed(String key, LockOptions options, Mono<RedisLock> acquisition) {
        return Mono.deferContextual(context -> {
            LockObservation waiting = LockObservation.start("redislock.wait", key, options, context, registry);
            Mono<RedisLock> leased = acquisition.map(lock -> {
                waiting.end("acquired", null);
                LockObservation lease = LockObservation.start("redislock.lease", key, options, context, registry);
                return lease.isOff() ? lock : new ObservedLock(lock, lease).endingWithItsOwner(context);
            });
            return waiting.isOff() ? leased : leased
                    .doOnSuccess(lock -> waiting.end("not_acquired", null)) // unless it has ended before
                    .doOnError(failure -> {
                        boolean busy = failure instanceof LockNotAcquiredException;
                        waiting.end(busy ? "not_acquired" : "unavailable", busy ? null : failure);
                    })
                    .doOnCancel(() -> waiting.end("abandoned", null));
        });
    }

    @Override
    public Mono<Boolean> take(String key, String value, Duration expiry) {
        return locks.take(key, value, expiry);
    }

    @Override
    public Mono<Boolean> release(String key, String value) {
        return locks.release(key, value);
    }

    @Override
    public Mono<Boolean> extend(String key, String value, Duration expiry) {
        return locks.extend(key, value, expiry);
    }

    @Override
    public Mono<String> query(String key) {
        return locks.query(key);
    }

    @Override
    public LockOptions defaults() {
        return locks.defaults();
    }

    @Override
    public Optional<Outage> lastOutage() {
        return locks.lastOutage();
    }

    @Override
    public String notifications() {
        return locks.notifications();
    }

    @Override
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        return SingleFlight.wrapped(locks.singleFlight(key, options, lookup, compute),
                acquisition -> observed(key, options, acquisition), context -> context);
    }

    @Override
    public Mono<LockInfo> inspect(String key) {
        return locks.inspect(key);
    }

    @Override
    public Mono<Boolean> revoke(String key) {
        return locks.revoke(key);
    }

    @Override
    public List<LocalHold> holds() {
        return locks.holds();
    }

    @Override
    public LocksInUse inUse() {
        return locks.inUse();
    }

    @Override
    public Mono<Void> close() {
        return locks.close();
    }
}
