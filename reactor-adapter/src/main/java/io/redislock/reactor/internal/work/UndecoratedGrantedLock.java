package io.redislock.reactor.internal.work;

import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.protocol.LockKey;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

/**
 * A handle as the engine has created it, without any wrapper of the application's. A {@link WorkScope} keeps these, so
 * that a nested call can find the locks that its callers hold.
 */
public interface UndecoratedGrantedLock extends LockProtectingWork {

    LockState state();

    Duration remaining();

    LockKey lockKey();

    /** A reentrant call has the options of the call whose handle it has joined. */
    LockOptions options();

    /** Whether this is the handle of a reentrant call, which has joined the lease. */
    boolean hasJoined();

    /** Identifies the {@code ReactiveRedisLocks} that has granted this lock. */
    Object issuer();

    /**
     * Whether the holder has subscribed to {@link #release()}. The library's own release, as after a loss, does not
     * count.
     */
    boolean isReleasedByHolder();

    /** Whether closing has ended the lease, but the key is neither released nor past its deadline. Reads the clock. */
    boolean isKeptAfterClose();

    /**
     * Records that the application has received this lock or begun to run work under it. From now on, a release
     * respects {@link LockOptions#holdAtLeast}. If the lock is one of several that were requested together, its minimum
     * and maximum hold times count from now, so that the wait for the other locks does not use them up.
     */
    void onUsed();

    /** Returns a separate handle on this lease for a reentrant call, or {@code null} if this lock has been released. */
    @Nullable UndecoratedGrantedLock join(ContextView acquisition);

    /** As {@link #join}, for a reader that has not asked to join. It keeps its own maximum hold, and can be denied. */
    @Nullable UndecoratedGrantedLock joinAsReader(LockOptions call, ContextView acquisition);
}
