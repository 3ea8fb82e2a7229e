package io.redislock.reactor.internal.work;

import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.protocol.LockKey;
import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

/**
 * An acquired lock as the library itself has created it, without any wrapper that the application may put around the
 * {@code RedisLock}. Work that runs under such locks keeps them in its {@link WorkScope}, so that a nested call can
 * find the locks that its callers hold.
 */
public interface UndecoratedGrantedLock extends LockProtectingWork {

    LockState state();

    LockKey lockKey();

    /** Returns the options with which the lock was first acquired. The options of later reentrant calls are ignored. */
    LockOptions options();

    /** Returns an object that identifies the {@code ReactiveRedisLocks} instance which has granted this lock. */
    Object issuer();

    /**
     * Whether the lock's holder has subscribed to {@link #release()}. A release that the library starts by itself, for
     * example after the lock was lost, does not count.
     */
    boolean isReleasedByHolder();

    /**
     * Records that the application has begun to use this lock, either by receiving it or by running code under it. This
     * has two effects:
     * <ul>
     * <li>From now on, a release respects the minimum hold time, {@link LockOptions#holdAtLeast}.
     * <li>If the lock is one of several that were requested together, its minimum and maximum hold times both count
     *     from now. Counting from the acquisition, as for a single lock, would let the wait for the other locks use up
     *     those times.
     * </ul>
     */
    void onUsed();

    /**
     * Lets a reentrant call share this lock's lease, and returns a separate lock object for that call. Returns
     * {@code null} if this lock has been released.
     *
     * @param acquisition the Reactor context of the reentrant call
     */
    @Nullable UndecoratedGrantedLock join(ContextView acquisition);
}
