package io.redislock.reactor.internal.work;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.RedisLock;
import org.jspecify.annotations.Nullable;

/** A lock as the engine granted it, before any decorator. Nested calls find it in the {@link WorkScope}. */
public interface Grant extends RedisLock {

    LockKey lockKey();

    /** Those that the lease was acquired with, whichever share of it this is. */
    LockOptions options();

    /** Identifies the locks instance. */
    Object issuer();

    /** Whether that instance was closed, even if this lock was released before closing reached it. */
    boolean isIssuerClosed();

    /** The lock is put to use, so {@link LockOptions#holdAtLeast} applies. */
    void onUsed();

    /**
     * Another share of the lease; {@code null} once this one is released.
     *
     * @param work that of the nested call; {@code null} for a bare {@code acquire}
     */
    @Nullable Grant join(@Nullable WorkScope work);
}
