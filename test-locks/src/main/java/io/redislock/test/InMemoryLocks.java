package io.redislock.test;

import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EnclosingLeader;
import io.redislock.test.internal.InMemoryLockStore;
import io.redislock.test.internal.InMemoryTimeSource;
import java.lang.reflect.Constructor;
import java.time.Duration;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;

/**
 * Locks for unit tests: the real library, with a store in memory in place of Redis. Waiting, renewal, losses, errors
 * and fencing tokens are as with Redis. But replies come at once, on the thread of the caller.
 *
 * <pre>{@code
 * InMemoryLocks locks = new InMemoryLocks();
 * locks.makeBusy("order:7");
 * StepVerifier.withVirtualTime(() -> locks.withLock("order:7", lock -> work))
 *         .thenAwait(Duration.ofSeconds(10))
 *         .verifyError(LockNotAcquiredException.class);
 * }</pre>
 *
 * <p>{@link #lose}, {@link #makeBusy} and {@link #reset} cancel work that has begun on the calling thread, before they
 * return. A coroutine or a blocking function has been told by then, but may end later. During an
 * {@linkplain #makeUnavailable outage}, the holder learns of the loss only when that or its lease ends.
 *
 * <p>Time is Reactor's virtual time while that is installed, as by {@code StepVerifier.withVirtualTime}, and real time
 * otherwise. One instance can be used in both. But no lock should be held or waited for when virtual time begins or
 * ends: Reactor drops all timers then, so the lock would not be renewed, and the caller not woken.
 */
public final class InMemoryLocks extends ForwardingLocks {

    private static final String ANOTHER_PROCESS = "another process";

    private final InMemoryLockStore store;
    private final InMemoryTimeSource time;

    /** Locks with the default options. */
    public InMemoryLocks() {
        this(LockOptions.defaults());
    }

    /** @param defaults the options of calls without options of their own */
    public InMemoryLocks(LockOptions defaults) {
        this(new InMemoryTimeSource(), defaults, null);
    }

    /**
     * Locks for work that may block.
     *
     * @param defaults the options of calls without options of their own
     * @param scheduler where work starts and results are emitted, as with {@link ReactiveRedisLocks.Builder#scheduler}
     */
    public InMemoryLocks(LockOptions defaults, Scheduler scheduler) {
        this(new InMemoryTimeSource(), defaults, Objects.requireNonNull(scheduler, "scheduler"));
    }

    private InMemoryLocks(InMemoryTimeSource time, LockOptions defaults, @Nullable Scheduler scheduler) {
        this(new InMemoryLockStore(time) {
            @Override
            public boolean pacesChecks() {
                return false;
            }

            @Override
            public boolean mayHaveOtherClients() {
                return false;
            }
        }, time, defaults, scheduler);
    }

    private InMemoryLocks(InMemoryLockStore store, InMemoryTimeSource time, LockOptions defaults,
            @Nullable Scheduler scheduler) {
        super(on(store, time, Objects.requireNonNull(defaults, "defaults"), scheduler));
        this.store = store;
        this.time = time;
        store.watching(true);
    }

    /** The Spring Boot starter calls this by reflection, to decorate a bean that tests inject by this class. */
    private InMemoryLocks(InMemoryLocks plain, ReactiveRedisLocks decorated) {
        super(decorated);
        this.store = plain.store;
        this.time = plain.time;
    }

    /** By reflection, because a public way to make locks on any store would be one more thing for users to learn. */
    private static ReactiveRedisLocks on(LockStore store, LeaseClock clock, LockOptions defaults,
            @Nullable Scheduler scheduler) {
        try {
            Constructor<?> constructor = Class.forName("io.redislock.reactor.DefaultReactiveRedisLocks")
                    .getDeclaredConstructor(LockStore.class, LeaseClock.class, Scheduler.class, LockOptions.class);
            constructor.setAccessible(true);
            return (ReactiveRedisLocks) constructor.newInstance(store, clock, scheduler, defaults);
        } catch (ReflectiveOperationException another) {
            throw new IllegalStateException("reactive-redis-lock-test and reactive-redis-lock-reactor must have the "
                    + "same version", another);
        }
    }

    /**
     * Lets another process hold the lock until {@link #makeFree}. If it is held here, it is lost at once, as
     * {@link io.redislock.LockLoss#TAKEN_OVER}. For a lock that expires by itself, use
     * {@code take(key, "another process", expiry)}.
     *
     * @param key the key of the lock
     */
    public void makeBusy(String key) {
        time.runAndAnnounceLosses(() -> store.put(key, ANOTHER_PROCESS, null));
    }

    /**
     * Lets the other process release the lock. The first caller that waits for it gets it.
     *
     * @param key the key of the lock
     */
    public void makeFree(String key) {
        if (isBusyElsewhere(key)) {
            store.delete(key);
        }
    }

    /**
     * Deletes the key of a lock that is held here. The lock is lost at once, as
     * {@link io.redislock.LockLoss#DELETED}.
     *
     * @param key the key of the lock
     * @throws IllegalStateException when the lock is not held here, for instance because its work has ended
     */
    public void lose(String key) {
        if (isBusyElsewhere(key) || store.value(key).isEmpty()) {
            throw new IllegalStateException("The lock " + WireText.shown(key) + " cannot be lost: it is not held here. "
                    + "The work under it must be running; in a test it can be Mono.never()");
        }
        time.runAndAnnounceLosses(() -> store.delete(key));
    }

    private boolean isBusyElsewhere(String key) {
        return store.value(key).filter(ANOTHER_PROCESS::equals).isPresent();
    }

    /**
     * Makes Redis unreachable until {@link #makeAvailable}. No lock can be acquired, which fails with
     * {@link io.redislock.LockUnavailableException}. Locks that are held cannot be renewed, so they are lost when their
     * leases end.
     */
    public void makeUnavailable() {
        store.watching(false);
        store.unreachable(true);
    }

    /** Makes Redis reachable again. Its keys are still there, unless they have expired. */
    public void makeAvailable() {
        store.unreachable(false);
        time.runAndAnnounceLosses(() -> store.watching(true));
    }

    /**
     * Makes Redis reachable and deletes all its keys, for a bean that several tests share. Locks that are still held
     * are lost, as {@link io.redislock.LockLoss#DELETED}, and callers that still wait get theirs. A {@code @Leader}
     * method keeps its own lock, the locks of its running work, and its renewed handles.
     */
    public void reset() {
        store.flush();
        makeAvailable();
    }

    /** A test would have to sit out the time for which the key of a {@code @Leader} stays taken after a term. */
    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        Mono<RedisLock> asAsked = super.acquireOrFail(key, options);
        return !options.holdAfter().equals(EnclosingLeader.HOLD_AFTER_TERM) ? asAsked : Mono.deferContextual(call ->
                call.hasKey(EnclosingLeader.class) && CallContext.of(call).isForLeaderTerm()
                        ? super.acquireOrFail(key, options.holdAfter(defaults().holdAfter())) : asAsked);
    }

    @Override
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        return delegate().singleFlight(key, options, lookup, compute);
    }
}
