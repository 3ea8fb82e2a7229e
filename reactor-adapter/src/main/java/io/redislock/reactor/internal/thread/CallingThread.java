package io.redislock.reactor.internal.thread;

import org.jspecify.annotations.Nullable;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Marks a thread that is inside a call of {@code BlockingLocks}, and that call's context. The engine delivers no result
 * on such a thread, because another call's work would see this caller's transaction, tenant and user.
 */
public final class CallingThread {

    private static final ThreadLocal<@Nullable Boolean> RESERVED = new ThreadLocal<>();

    private CallingThread() {
    }

    public static boolean isReserved() {
        return Boolean.TRUE.equals(RESERVED.get());
    }

    public static void setReserved(boolean reserved) {
        RESERVED.set(reserved);
    }

    public static Context markAsAwaited(Context call) {
        return call.put(CallingThread.class, true);
    }

    public static boolean awaits(ContextView call) {
        return call.hasKey(CallingThread.class);
    }
}
