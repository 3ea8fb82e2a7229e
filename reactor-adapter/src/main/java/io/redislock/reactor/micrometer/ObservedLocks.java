package io.redislock.reactor.micrometer;

import io.micrometer.observation.ObservationRegistry;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.flight.SingleFlight;
import java.util.Objects;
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
 * The work of {@code BlockingLocks} keeps its thread's observation. Commands that are sent by hand are not observed.
 */
public final class ObservedLocks extends ForwardingLocks {

    private final ObservationRegistry registry;

    /**
     * @param locks closed with these
     * @param registry where observations are made
     */
    public ObservedLocks(ReactiveRedisLocks locks, ObservationRegistry registry) {
        super(locks);
        this.registry = Objects.requireNonNull(registry, "registry");
    }

    @Override
    public Mono<RedisLock> acquire(String key, LockOptions options) {
        return observed(key, options, super.acquire(key, options));
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        return observed(key, options, super.acquireOrFail(key, options));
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
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        return SingleFlight.putDecoratorHooksInContext(delegate().singleFlight(key, options, lookup, compute),
                acquisition -> observed(key, options, acquisition), context -> context);
    }
}
