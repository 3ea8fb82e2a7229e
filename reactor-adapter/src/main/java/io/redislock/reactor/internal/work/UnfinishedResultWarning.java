package io.redislock.reactor.internal.work;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;

/**
 * Warns when a blocking or suspending function returns a publisher or an unfinished future, which could run after the
 * release. The warning is logged once for each function, as identified by its class. So pass the application's own
 * function, not an adapter around it.
 */
public final class UnfinishedResultWarning {

    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.RedisLock");
    /** Holds names, because {@code Class} objects would keep their class loaders from being collected. */
    private static final Set<String> REPORTED_CLASS_NAMES = ConcurrentHashMap.newKeySet();

    private UnfinishedResultWarning() {
    }

    static <T> @Nullable T warnIfUnfinished(@Nullable T result, Object function, String key) {
        if (isUnfinished(result) && REPORTED_CLASS_NAMES.add(function.getClass().getName())) {
            LOG.warn("The blocking function {} under the lock {} has returned a publisher or an unfinished future, "
                    + "which runs after the release, if at all. Use withLock or withLocks for work that does not block",
                    function.getClass().getName(), WireText.shown(key));
        }
        return result;
    }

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
