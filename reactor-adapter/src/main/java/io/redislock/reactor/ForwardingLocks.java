package io.redislock.reactor;

import io.redislock.LockInfo;
import io.redislock.LockOptions;
import io.redislock.Outage;
import io.redislock.internal.lease.NamedExpiry;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/**
 * A base class for decorators of {@link ReactiveRedisLocks}. It forwards calls to a delegate, so that a subclass
 * overrides only what it changes. A forwarded call has the same result and cancellation behavior as the delegate's
 * call. Closing this object closes the delegate.
 *
 * <p><b>Acquiring.</b> To see or change every acquisition of a {@code RedisLock}, override both {@link #acquire(String,
 * LockOptions)} and {@link #acquireOrFail(String, LockOptions)}; neither calls the other. The shorter overloads go
 * through your overrides, as do {@code withLock}, {@code withLocks}, {@code whileLeader} and the other methods that run
 * work, except {@code singleFlight}. An override must pass the subscriber's Reactor context on to the delegate. It must
 * not drop a lock that the delegate emits, because the caller cannot release a lock that it never receives.
 *
 * <p><b>Finishing on cancel.</b> The option {@link LockOptions#finishOnCancel()} lets work run to its end after a
 * cancellation. Set it in the caller's options, or override {@link #defaults()}. Adding it in {@code acquire} or
 * {@code acquireOrFail} is too late for methods such as {@code withLock}, which read the option before they acquire.
 *
 * <p><b>Expiry.</b> An expiry that you set in {@link #defaults()} leaves handles renewed. Your overrides of
 * {@code acquire} and {@code acquireOrFail} must then call {@code super}. The {@link #delegate()} does not know your
 * defaults, so it would take {@code acquire(key, defaults().noWait())} for a call that names an expiry.
 *
 * <p><b>Keys.</b> A subclass that changes keys must do so in {@link #take}, {@link #release}, {@link #extend},
 * {@link #query}, {@link #inspect} and {@link #revoke} too.
 *
 * <p><b>Single flight.</b> A subclass must implement {@link #singleFlight(String, LockOptions, Mono, Function)} by
 * calling that of the {@link #delegate()}. That call bypasses your {@code acquireOrFail}, so make the same changes to
 * the key and options in both. For example, if only {@code acquireOrFail} added the tenant to the key, tenants would
 * get each other's values.
 */
public abstract class ForwardingLocks implements ReactiveRedisLocks {

    private final ReactiveRedisLocks delegate;

    /**
     * Creates a decorator of the given locks.
     *
     * @param locks the delegate, which is closed with this object
     * @throws NullPointerException when {@code locks} is null
     */
    protected ForwardingLocks(ReactiveRedisLocks locks) {
        this.delegate = Objects.requireNonNull(locks, "locks");
    }

    /** {@return the locks that calls are forwarded to} */
    protected final ReactiveRedisLocks delegate() {
        return delegate;
    }

    @Override
    public Mono<Boolean> take(String key, String value, Duration expiry) {
        return delegate.take(key, value, expiry);
    }

    /**
     * {@inheritDoc}
     *
     * <p>An override must pass {@code value} on as the same {@code String} object, not a copy. When a cache entry is
     * evicted, the Spring Boot starter calls this method to delete the lock under which the entry is being loaded. It
     * passes a special {@code value} that means "any holder", and the delegate recognizes that value with {@code ==}.
     */
    @Override
    public Mono<Boolean> release(String key, String value) {
        return delegate.release(key, value);
    }

    @Override
    public Mono<Boolean> extend(String key, String value, Duration expiry) {
        return delegate.extend(key, value, expiry);
    }

    @Override
    public Mono<String> query(String key) {
        return delegate.query(key);
    }

    @Override
    public LockOptions defaults() {
        return delegate.defaults();
    }

    @Override
    public Mono<RedisLock> acquire(String key, LockOptions options) {
        return delegate.acquire(key, NamedExpiry.withoutThatOf(this::defaults, options));
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        return delegate.acquireOrFail(key, NamedExpiry.withoutThatOf(this::defaults, options));
    }

    @Override
    public abstract <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute);

    @Override
    public Mono<LockInfo> inspect(String key) {
        return delegate.inspect(key);
    }

    @Override
    public Mono<Boolean> revoke(String key) {
        return delegate.revoke(key);
    }

    @Override
    public Optional<Outage> lastOutage() {
        return delegate.lastOutage();
    }

    @Override
    public String notifications() {
        return delegate.notifications();
    }

    @Override
    public LocksInUse inUse() {
        return delegate.inUse();
    }

    @Override
    public Mono<Void> close() {
        return delegate.close();
    }
}
