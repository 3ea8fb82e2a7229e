package io.redislock.reactor;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.composed.MultiKeyAcquisition;
import io.redislock.reactor.internal.work.CallingThreadWork;
import java.util.Collection;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * Locks for a caller that blocks anyway, such as an MVC handler, a message listener or a scheduled job. The work runs
 * on the calling thread, so it keeps that thread's transaction, security context and other thread-locals.
 *
 * <pre>{@code
 * BlockingLocks blocking = BlockingLocks.of(locks);
 * Receipt receipt = blocking.withLock("order:" + id, lock -> payments.charge(id));
 * }</pre>
 *
 * <p>To run blocking work from a pipeline, use {@link ReactiveRedisLocks#withLockCallable(String, LockCallable)}
 * instead. Kotlin has the extension {@code locked}, which needs no type arguments.
 *
 * <p>An instance is safe for concurrent use, and has nothing to close.
 */
public final class BlockingLocks {

    /**
     * Work with a result.
     *
     * @param <L> a lock, or the locks by key
     * @param <T> the type of the result
     * @param <E> the checked exception that the work throws, if any
     */
    @FunctionalInterface
    public interface Work<L, T extends @Nullable Object, E extends Throwable> {

        /**
         * Does the work.
         *
         * @param lock what is held during the work
         * @return the result, which may be {@code null}
         * @throws E when the work fails
         */
        T call(L lock) throws E;
    }

    /**
     * Work without a result.
     *
     * @param <E> the checked exception that the work throws, if any
     */
    @FunctionalInterface
    public interface Action<E extends Throwable> {

        /**
         * Does the work.
         *
         * @param lock the lock that is held during the work
         * @throws E when the work fails
         */
        void run(RedisLock lock) throws E;
    }

    private static final String MOCK_HINT = " returned null. In place of a mock, use InMemoryLocks";

    private final ReactiveRedisLocks locks;

    private BlockingLocks(ReactiveRedisLocks locks) {
        this.locks = Objects.requireNonNull(locks, "locks");
    }

    /**
     * Returns a blocking view of the locks. Its calls and reactive ones exclude each other.
     *
     * @param locks may be a decorator, which gets each key on the calling thread, in
     *     {@link ReactiveRedisLocks#acquireOrFail(String, LockOptions)}
     * @return the view
     */
    public static BlockingLocks of(ReactiveRedisLocks locks) {
        return new BlockingLocks(locks);
    }

    /** {@return the options of calls without options of their own} Derive other options from these. */
    public LockOptions defaults() {
        return Objects.requireNonNull(locks.defaults(), "defaults()" + MOCK_HINT);
    }

    /**
     * As {@link #withLock(String, LockOptions, Work)} with the {@link #defaults()}.
     *
     * @param <T> the type of what the work returns
     * @param <E> the checked exception that the work throws, if any
     * @param key the key of the lock
     * @param work called on this thread once the lock is held
     * @return what the work returns
     * @throws E when the work throws it
     */
    public <T extends @Nullable Object, E extends Throwable> T withLock(String key, Work<RedisLock, T, E> work)
            throws E {
        return withLock(key, defaults(), work);
    }

    /**
     * Waits for the lock, runs the work on this thread, and releases the lock. The work runs at most once, and the call
     * never ends while it runs. The lease is renewed meanwhile, up to the
     * {@linkplain LockOptions#autoRenew(java.time.Duration) maximum hold}. The release also waits for nested calls of
     * {@code withLockCallable}, or with {@code finishOnCancel()}, that the work has left running, and for a
     * future that it returns.
     *
     * <p><b>A loss</b> interrupts the work. When the work has ended, the call takes that interrupt back, and throws a
     * {@code LockLostException} with the work's exception suppressed. An {@code Error} of the work is thrown instead.
     * The thread stays interrupted if it already was, or if an enclosing lock is lost too. A thread has only one flag,
     * so another interrupt between the loss and the end of the work is taken back as well.
     *
     * <p><b>An interrupt</b> ends the wait for the lock as it ends {@link Mono#block()}: the call keeps the flag, and
     * throws a {@code RuntimeException} whose cause is an {@code InterruptedException}. A key that it may have taken is
     * released in the background. Once the work has begun, only the work reacts to an interrupt, and
     * {@link LockOptions#finishOnCancel()} does not shield it. Cancelling an enclosing {@code withLockCallable} is such
     * an interrupt, so set that option there.
     *
     * <p>A nested lock can fail the work with the exceptions below too. {@link io.redislock.RedisLockException#busy()}
     * and {@link io.redislock.RedisLockException#unavailable()} tell whether the work never began.
     *
     * @param <T> the type of what the work returns
     * @param <E> the checked exception that the work throws, if any
     * @param key the key of the lock
     * @param options how to acquire and hold the lock
     * @param work called on this thread once the lock is held
     * @return what the work returns, even if Redis does not answer the release
     * @throws E when the work throws it; no exception of the work is wrapped
     * @throws io.redislock.LockNotAcquiredException when the lock stayed busy
     * @throws io.redislock.LockUnavailableException when Redis failed, or the locks are overloaded or closed
     * @throws io.redislock.LockLostException when the lock was lost, even if only the release after successful work
     *     finds that out
     * @throws IllegalStateException on a thread where Reactor rejects {@code block()}, and on an event loop of the
     *     locks, where nothing is sent; also when the work returns a publisher, which would run without the lock
     */
    public <T extends @Nullable Object, E extends Throwable> T withLock(String key, LockOptions options,
            Work<RedisLock, T, E> work) throws E {
        Objects.requireNonNull(work, "work");
        Mono<RedisLock> acquisition =
                Objects.requireNonNull(locks.acquireOrFail(key, aroundWork(options)), "acquireOrFail" + MOCK_HINT);
        return CallingThreadWork.run(thread -> acquisition, options, work::call);
    }

    /**
     * As {@link #runWithLock(String, LockOptions, Action)} with the {@link #defaults()}.
     *
     * @param <E> the checked exception that the work throws, if any
     * @param key the key of the lock
     * @param work called on this thread once the lock is held
     * @throws E when the work throws it
     */
    public <E extends Throwable> void runWithLock(String key, Action<E> work) throws E {
        runWithLock(key, defaults(), work);
    }

    /**
     * As {@link #withLock(String, LockOptions, Work)} for work without a result.
     *
     * @param <E> the checked exception that the work throws, if any
     * @param key the key of the lock
     * @param options how to acquire and hold the lock
     * @param work called on this thread once the lock is held
     * @throws E when the work throws it
     */
    public <E extends Throwable> void runWithLock(String key, LockOptions options, Action<E> work) throws E {
        Objects.requireNonNull(work, "work");
        withLock(key, options, lock -> {
            work.run(lock);
            return true;
        });
    }

    /**
     * As {@link #withLocks(Collection, LockOptions, Work)} with the {@link #defaults()}.
     *
     * @param <T> the type of what the work returns
     * @param <E> the checked exception that the work throws, if any
     * @param keys from 1 to 100 distinct keys, in any order; duplicates count once
     * @param work called on this thread with the lock of each key once all are held
     * @return what the work returns
     * @throws E when the work throws it
     */
    public <T extends @Nullable Object, E extends Throwable> T withLocks(Collection<String> keys,
            Work<Map<String, RedisLock>, T, E> work) throws E {
        return withLocks(keys, defaults(), work);
    }

    /**
     * Acquires all keys or none, as {@link ReactiveRedisLocks#withLocks(Collection, LockOptions,
     * java.util.function.Function)} does, and otherwise behaves as {@link #withLock(String, LockOptions, Work)}. Losing
     * one lock interrupts the work.
     *
     * @param <T> the type of what the work returns
     * @param <E> the checked exception that the work throws, if any
     * @param keys from 1 to 100 distinct keys, in any order; duplicates count once
     * @param options how to acquire and hold each lock
     * @param work called on this thread with the lock of each key once all are held
     * @return what the work returns
     * @throws E when the work throws it
     */
    public <T extends @Nullable Object, E extends Throwable> T withLocks(Collection<String> keys, LockOptions options,
            Work<Map<String, RedisLock>, T, E> work) throws E {
        Objects.requireNonNull(work, "work");
        return CallingThreadWork.run(
                thread -> MultiKeyAcquisition.acquireOrFail(locks, keys, aroundWork(options), thread),
                options, all -> work.call(MultiKeyAcquisition.locksByKey(all)));
    }

    private static LockOptions aroundWork(LockOptions options) {
        return Objects.requireNonNull(options, "options").aroundWork();
    }
}
