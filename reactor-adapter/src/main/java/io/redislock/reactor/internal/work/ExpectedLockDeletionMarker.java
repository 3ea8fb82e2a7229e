package io.redislock.reactor.internal.work;

import io.redislock.LockLoss;
import io.redislock.reactor.RedisLock;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * A marker in the Reactor context of an acquisition, which says that other callers may delete the lock on purpose. The
 * starter loads a cache entry under such a lock, and an eviction deletes it to tell the load that its value is stale.
 *
 * <p>The holder cannot tell why its key was deleted, so every deletion counts as expected. The work still ends as after
 * any loss. But the loss is not logged, and the listeners and the observations report a normal release.
 *
 * <p>A marked lock is never handed off, because an eviction that was aimed at the previous holder could still be on its
 * way to Redis, and would delete the new holder's lock.
 */
public final class ExpectedLockDeletionMarker {

    /**
     * An owner value that makes {@code release(key, value)} delete the lock in the background, whichever process holds
     * it. An eviction uses the public {@code release}, because an internal method would bypass a decorator that changes
     * the keys.
     */
    public static final String ANY_OWNER = new String("redislock:any-owner");

    private ExpectedLockDeletionMarker() {
    }

    public static boolean isAnyOwnerMarker(String value) {
        // With equals(), an application's string that happens to have the same text would delete another holder's lock.
        return value == ANY_OWNER;
    }

    public static Context mark(Context acquisition) {
        return acquisition.put(ExpectedLockDeletionMarker.class, true);
    }

    public static boolean isMarked(ContextView acquisition) {
        return acquisition.hasKey(ExpectedLockDeletionMarker.class);
    }

    public static boolean isExpectedLoss(ContextView acquisition, LockLoss loss) {
        return isDeletion(loss) && isMarked(acquisition);
    }

    public static boolean wasLostThroughDeletion(RedisLock lock) {
        return lock.loss().filter(ExpectedLockDeletionMarker::isDeletion).isPresent();
    }

    /** {@code TAKEN_OVER} counts too, because a new holder may acquire the key before the deletion is noticed. */
    private static boolean isDeletion(LockLoss loss) {
        return loss == LockLoss.DELETED || loss == LockLoss.TAKEN_OVER;
    }
}
