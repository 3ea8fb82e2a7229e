package io.redislock.internal.lease;

import io.redislock.RedisLockException;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;

/**
 * Marks the lock exceptions that came from the application's work under a lock, rather than from acquiring that lock.
 *
 * <p>For example, the work may fail halfway because a second lock is busy. The application may have a fallback for the
 * case that the first lock is busy. That fallback must not run now, because it could repeat work that has already
 * begun. Applications select the errors for such fallbacks with {@code RedisLockException.busy()} and
 * {@code RedisLockException.unavailable()}. These two predicates therefore never match a marked exception.
 *
 * <p>The Spring Boot starter also reports the mark to HTTP clients, as {@code workBegun} in its error responses.
 *
 * <p>A mark is permanent, and applies to every caller that receives the same exception object. That is safe: at worst,
 * a caller gets the error instead of running its fallback.
 */
public final class WorkErrorMarker {

    /**
     * The maximum number of exceptions to visit in a chain of causes. Without a limit, a cycle of causes would never
     * end.
     */
    private static final int MAX_CAUSE_DEPTH = 32;
    private static final Set<Throwable> ERRORS_FROM_WORK = Collections.synchronizedSet(
            Collections.newSetFromMap(new WeakHashMap<>()));

    private WorkErrorMarker() {
    }

    /**
     * Marks every lock exception among the failure and its causes as having come out of work under a lock. The causes
     * are included because futures and retries wrap an error, and callers unwrap it again.
     */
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
