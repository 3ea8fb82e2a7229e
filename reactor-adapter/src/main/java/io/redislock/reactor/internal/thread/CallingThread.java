package io.redislock.reactor.internal.thread;

import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Marks a thread that is inside a call of {@code BlockingLocks}, and that call's context. Such a thread gets only the
 * locks that it has requested itself, because another caller's work would see its transaction, tenant and user.
 */
public final class CallingThread {

    private static final ThreadLocal<@Nullable CallingThread> CURRENT = new ThreadLocal<>();

    private CallingThread() {
    }

    /** Each call has its own mark, because a pooled thread goes on to serve other callers. */
    public static @Nullable CallingThread current() {
        return CURRENT.get();
    }

    public static <T extends @Nullable Object> T reserveDuring(Supplier<T> call) {
        CallingThread outer = CURRENT.get();
        CURRENT.set(new CallingThread());
        try {
            return call.get();
        } finally {
            CURRENT.set(outer);
        }
    }

    public static Context markAsAwaited(Context call) {
        return call.put(CallingThread.class, true);
    }

    public static boolean awaits(ContextView call) {
        return call.hasKey(CallingThread.class);
    }
}
