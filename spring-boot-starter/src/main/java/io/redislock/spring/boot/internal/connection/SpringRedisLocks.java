package io.redislock.spring.boot.internal.connection;

import io.redislock.LockInfo;
import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.Outage;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.LocksInUse;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.closing.Drain;
import io.redislock.reactor.internal.flight.SingleFlight;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.thread.Refusals;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EngineClockAndStatus;
import io.redislock.reactor.internal.work.ThreadLocalRestoringSubscriber;
import io.redislock.reactor.internal.work.UpcomingWork;
import io.redislock.spring.boot.internal.transaction.LockInsideTransactionWarnings;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.context.SmartLifecycle;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * The bean: locks that are connected and closed together with Spring's Redis connections.
 *
 * <p>It wraps the library's own object, because Spring can stop and start a context while its beans stay (when a test
 * context is paused, or around a checkpoint), and locks that were closed cannot be opened again.
 *
 * <p>When a context closes, it stops the factory, which shuts its client down, before it destroys any bean. So the
 * locks have a lifecycle too. {@link ShutdownOrderRegistrar} has it stopped before the factory's.
 *
 * <p>It connects when the bean is initialised, so that other beans can use locks in their own initialisation.
 */
public class SpringRedisLocks implements ReactiveRedisLocks, SmartLifecycle, InitializingBean, DisposableBean {

    private static final AsyncLogger LOG = AsyncLogger.of(LockListener.class);

    private final LocksConnection connection;
    private final int phase;
    private final LockOptions defaults;
    private final List<LockListener> listeners;
    private final LockInsideTransactionWarnings transactions = new LockInsideTransactionWarnings();
    private final Refusals refusals = new Refusals(
            TimeSource.SYSTEM.applicationCodeExecutor()::runAfterCallerHasReturned, System::nanoTime);
    private volatile @Nullable Long stoppingSinceNanos;

    /**
     * @param phase that of the connection factory
     * @param keyPrefix that of the locks
     * @param defaults the options of calls without options of their own
     * @param listeners get the events of acquisitions that fail because Redis was not reached yet
     */
    public SpringRedisLocks(LocksConnection connection, int phase, String keyPrefix, LockOptions defaults,
            List<LockListener> listeners) {
        this.connection = connection;
        this.phase = phase;
        this.defaults = defaults;
        this.listeners = listeners;
    }

    @Override
    public Mono<Boolean> take(String key, String value, Duration expiry) {
        return mono(key, null, locks -> locks.take(key, value, expiry));
    }

    @Override
    public Mono<Boolean> release(String key, String value) {
        return mono(key, null, locks -> locks.release(key, value));
    }

    @Override
    public Mono<Boolean> extend(String key, String value, Duration expiry) {
        return mono(key, null, locks -> locks.extend(key, value, expiry));
    }

    @Override
    public Mono<String> query(String key) {
        return mono(key, null, locks -> locks.query(key));
    }

    @Override
    public LockOptions defaults() {
        return defaults;
    }

    @Override
    public Mono<RedisLock> acquire(String key, LockOptions options) {
        return mono(key, options, locks -> locks.acquire(key, options));
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        return mono(key, options, locks -> locks.acquireOrFail(key, options));
    }

    @Override
    public Optional<Outage> lastOutage() {
        return connection.lastOutage();
    }

    @Override
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        SingleFlight.checkArguments(options, lookup, compute);
        Mono<T> unreached = notReached(key, options);
        return transactions.aroundSingleFlight(key, lookup, checkedLookup -> {
            Mono<T> flight = Mono.defer(() -> {
                ReactiveRedisLocks locks = connection.current();
                return locks == null ? unreached : locks.singleFlight(key, options, checkedLookup, compute);
            });
            // A hit needs no locks, and they may have connected by the time of a miss.
            return connection.current() == null ? checkedLookup.switchIfEmpty(flight) : flight;
        });
    }

    @Override
    public String notifications() {
        ReactiveRedisLocks locks = connection.current();
        return locks == null ? "unknown" : locks.notifications();
    }

    @Override
    public Mono<LockInfo> inspect(String key) {
        return mono(key, null, locks -> locks.inspect(key));
    }

    @Override
    public Mono<Boolean> revoke(String key) {
        LockKey.of("", key);
        return Mono.defer(() -> Mono.justOrEmpty(connection.current()))
                .flatMap(locks -> locks.revoke(key)).defaultIfEmpty(false);
    }

    @Override
    public LocksInUse inUse() {
        ReactiveRedisLocks locks = connection.current();
        return locks == null ? new LocksInUse(List.of(), List.of()) : locks.inUse();
    }

    /** Closes the locks until the context is started again, if it is. */
    @Override
    public Mono<Void> close() {
        return Mono.defer(() -> {
            ReactiveRedisLocks locks = connection.halt();
            return locks == null ? Mono.empty() : locks.close();
        });
    }

    @Override
    public void afterPropertiesSet() {
        start();
    }

    @Override
    public void start() {
        stoppingSinceNanos = null;
        connection.start();
    }

    /** Spring has begun to stop, and may wait for other beans before it reaches this one. */
    void onContextStopping() {
        if (stoppingSinceNanos == null) {
            stoppingSinceNanos = System.nanoTime();
        }
    }

    /** Blocks, so that the connection factory is not stopped, and its client shut down, before this is done. */
    @Override
    public void stop() {
        Long since = stoppingSinceNanos;
        connection.stop(since == null ? Context.empty()
                : Context.of(Drain.STOPPING_FOR, Duration.ofNanos(System.nanoTime() - since)));
    }

    @Override
    public boolean isRunning() {
        return connection.isRunning();
    }

    @Override
    public int getPhase() {
        return phase;
    }

    /** For a context that failed before it could be stopped. */
    @Override
    public void destroy() {
        Consumer<String> warn = key -> AsyncLogger.LOG.warn("The startup was aborted while the lock {} was held. "
                + "Spring may already have closed beans that its work needs, such as a DataSource. Run such work in an "
                + "ApplicationRunner, where the locks drain first", WireText.shown(key));
        connection.stop(isRunning() ? Context.of(Drain.ON_WORK_TO_DRAIN, warn) : Context.empty());
    }

    /**
     * Makes the call at once, so that bad arguments are refused at once, and again for a subscription that finds other
     * locks by then. {@code defer} subscribes the caller directly to the call, and so drops no lock.
     */
    private <T> Mono<T> mono(String key, @Nullable LockOptions acquiring, Function<ReactiveRedisLocks, Mono<T>> call) {
        ReactiveRedisLocks now = connection.current();
        Mono<T> made = now == null ? notReached(key, acquiring) : call.apply(now);
        return Mono.defer(() -> {
            ReactiveRedisLocks then = connection.current();
            if (then == now) {
                return made;
            }
            return then == null ? notReached(key, acquiring) : call.apply(then);
        });
    }

    /** Checks the key only: other arguments are checked by the locks, once there are any. */
    private <T> Mono<T> notReached(String key, @Nullable LockOptions acquiring) {
        LockKey.of("", key);
        return Mono.deferContextual(context -> {
            UpcomingWork work = CallContext.of(context).acquiringScope();
            if (work != null) {
                work.setClockAndShutdownCheck(EngineClockAndStatus.withoutEngine(TimeSource.SYSTEM,
                        () -> !connection.isRunning()), false);
            }
            String closed = connection.isRunning() ? "" : ", and " + Unavailable.CLOSED;
            LockUnavailableException failure = new LockUnavailableException(key,
                    "The lock " + WireText.shown(key) + " is unavailable: Redis at " + connection.address()
                            + " was not reached since the application was started" + closed,
                    connection.lastFailure(), false);
            if (acquiring != null) {
                listeners.forEach(listener -> report(listener, acquiring.name(), failure));
            }
            return ThreadLocalRestoringSubscriber.publishInCallerContext(null, refusals, caller -> Mono.error(failure));
        });
    }

    private static void report(LockListener listener, String name, LockUnavailableException failure) {
        try {
            listener.unavailable(name, failure.key(), Duration.ZERO, failure);
        } catch (RuntimeException thrown) {
            LOG.warn("A lock listener threw; this changes nothing", thrown);
        }
    }
}
