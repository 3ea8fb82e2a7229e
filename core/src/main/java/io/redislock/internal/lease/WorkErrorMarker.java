package io.redislock.internal.lease;

import io.redislock.RedisLockException;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;

/**
 * Marks the lock exceptions that came from the work under a lock, rather than from acquiring that lock.
 *
 * <p>For example, the work may fail halfway because a second lock is busy. The application's fallback for a busy first
 * lock must not run then, because it could repeat work that has already begun. So {@code RedisLockException.busy()} and
 * {@code RedisLockException.unavailable()} never match a marked exception. The starter also reports the mark to HTTP
 * clients, as {@code workBegun}.
 *
 * <p>A mark is permanent, and applies to every caller that receives the same exception object. That is safe: at worst,
 * a caller gets the error instead of running its fallback.
 */
public final class WorkErrorMarker {

    /** A chain of causes can have a cycle. */
    private static final int MAX_CAUSE_DEPTH = 32;
    private static final Set<Throwable> ERRORS_FROM_WORK = Collections.synchronizedSet(
            Collections.newSetFromMap(new WeakHashMap<>()));

    private WorkErrorMarker() {
    }

    /** Marks the causes too, because futures and retries wrap an error, and callers unwrap it again. */
    public static void markAsFromWork(Throwable failure) {
        Throwable cause = failure;
        for (int depth = 0; cause != null && depth < MAX_CAUSE_DEPTH; depth++, cause = cause.getCause()) {
            if (cause instanceof RedisLockException) {
                ERRORS_FROM_WORK.add(cause);
            }
        }
    }

    public static boolean isFromWork(Throwable failure) {
        return failure instanceof RedisLockException && ERRORS_FROM_WORK.contains(failure);
    }
}
