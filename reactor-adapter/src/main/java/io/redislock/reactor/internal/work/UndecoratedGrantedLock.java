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
     * Records that the application has received this lock, or that its code is starting to run under the lock. From now
     * on, a release respects the minimum hold time, {@link LockOptions#holdAtLeast}.
     *
     * <p>Hold time normally counts from the acquisition. If a call locks several keys, hold time counts from this
     * moment instead. Otherwise the wait for the other keys would use up this lock's maximum hold time,
     * {@code maxHold}.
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
