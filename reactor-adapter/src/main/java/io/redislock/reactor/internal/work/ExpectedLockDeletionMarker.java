package io.redislock.reactor.internal.work;

import io.redislock.LockLoss;
import io.redislock.reactor.RedisLock;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * A marker in the Reactor context of an acquisition, which says that other callers may delete the lock on purpose. For
 * example, the Spring Boot starter can load a cache entry under a lock. Evicting the entry deletes that lock.
 *
 * <p>The holder cannot tell why its key was deleted, so every deletion of a marked lock counts as expected. The work
 * still ends as it does for any lost lock. But the loss is not logged, and the listeners and the observations report a
 * normal release.
 */
public final class ExpectedLockDeletionMarker {

    /**
     * A special owner value that makes {@code release(key, value)} delete the lock in the background, whichever process
     * holds it.
     *
     * <p>The Spring Boot starter can compute a cache value under a lock. An eviction deletes that lock, to tell a
     * running computation that its value is stale.
     *
     * <p>The application may wrap {@code ReactiveRedisLocks} in a decorator that changes the keys, for example by
     * adding a prefix. An internal delete method would bypass that decorator and delete the wrong key, so the eviction
     * calls the public {@code release}.
     */
    public static final String ANY_OWNER = new String("redislock:any-owner");

    private ExpectedLockDeletionMarker() {
    }

    public static boolean isAnyOwnerMarker(String value) {
        // Passing the constant ANY_OWNER to release(key, value) deletes the lock regardless of who holds it. Compare
        // with == so that only the constant itself has this effect. With equals(), an application string that happens
        // to have the same text would delete another holder's lock.
        return value == ANY_OWNER;
    }

    public static Context mark(Context acquisition) {
        return acquisition.put(ExpectedLockDeletionMarker.class, true);
    }

    public static boolean isMarked(ContextView acquisition) {
        return acquisition.hasKey(ExpectedLockDeletionMarker.class);
    }

    /**
     * Whether to report the loss of a lock as a normal release, because its key was deleted and that was expected. An
     * acquisition declares with {@link #mark} that other callers may delete its key on purpose.
     */
    public static boolean isExpectedLoss(ContextView acquisition, LockLoss loss) {
        return isDeletion(loss) && isMarked(acquisition);
    }

    public static boolean wasLostThroughDeletion(RedisLock lock) {
        return lock.loss().filter(ExpectedLockDeletionMarker::isDeletion).isPresent();
    }

    /**
     * Whether the lock may have been lost because someone deleted its key. {@code TAKEN_OVER} counts too, because a new
     * holder may have acquired the deleted key before the previous holder noticed the deletion.
     */
    private static boolean isDeletion(LockLoss loss) {
        return loss == LockLoss.DELETED || loss == LockLoss.TAKEN_OVER;
    }
}
