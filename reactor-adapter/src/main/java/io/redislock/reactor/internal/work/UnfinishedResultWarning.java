package io.redislock.reactor.internal.work;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;

/**
 * Logs a warning when a blocking or suspending function returns a publisher or an unfinished future, because that work
 * could run after the lock has been released. The warning is logged once for each function in the application's code.
 */
public final class UnfinishedResultWarning {

    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.RedisLock");
    /**
     * The class names of the functions for which the warning has been logged. The set holds names, because
     * {@code Class} objects would keep their class loaders from being collected.
     */
    private static final Set<String> REPORTED_CLASS_NAMES = ConcurrentHashMap.newKeySet();

    private UnfinishedResultWarning() {
    }

    /**
     * Logs a warning if a blocking function has returned a publisher or an unfinished future, because the lock would
     * not protect that work. Returns {@code result} unchanged.
     *
     * @param function the application's function, not an adapter around it, because its class identifies the place in
     *     the application's code
     */
    static <T> @Nullable T warnIfUnfinished(@Nullable T result, Object function, String key) {
        if (isUnfinished(result) && REPORTED_CLASS_NAMES.add(function.getClass().getName())) {
            LOG.warn("The blocking function {} under the lock {} has returned a publisher or an unfinished future, "
                    + "which runs after the release, if at all. Use withLock or withLocks for work that does not block",
                    function.getClass().getName(), WireText.shown(key));
        }
        return result;
    }

    /**
     * Warns that a suspending block has returned a publisher, a flow or an unfinished future, which could run after the
     * lock is released. The warning is logged once for each block in the application's code.
     *
     * @param block the application's block, not an adapter around it, because its class identifies the place in the
     *     application's code
     */
    public static void warnForSuspendingBlock(Object block, String key) {
        if (REPORTED_CLASS_NAMES.add(block.getClass().getName())) {
            LOG.warn("The suspending block {} under the lock {} has returned a publisher, a flow or an unfinished "
                    + "future, which runs after the release, if at all. Await the result inside the block, for example "
                    + "with awaitSingleOrNull(), await() or toList()", block.getClass().getName(), WireText.shown(key));
        }
    }

    public static boolean isUnfinished(@Nullable Object result) {
        return result instanceof Publisher || result instanceof Future<?> future && isPending(future);
    }

    private static boolean isPending(Future<?> future) {
        try {
            return !future.isDone();
        } catch (RuntimeException unsupported) {
            // Some futures do not support isDone(), such as the result of CompletableFuture.completedStage.
            return false;
        }
    }
}
