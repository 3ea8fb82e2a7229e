package io.redislock.reactor.internal.work;

import io.redislock.LockOptions;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** What a call runs under its lock. It is chosen where the call enters, and read by the drain and by a disconnect. */
public enum WorkKind {

    SINGLE_RESULT,
    /** A stream that ends by itself, as those in a cron job are taken to. */
    FINITE_STREAM,
    OPEN_STREAM,
    /** The library cannot see how the handle is used. */
    BARE_HANDLE;

    static WorkKind of(boolean singleResult, ContextView caller) {
        return singleResult ? SINGLE_RESULT : caller.hasKey(FINITE_STREAM) ? FINITE_STREAM : OPEN_STREAM;
    }

    /** Nested calls inherit this mark. */
    public static Context withFiniteStreams(Context caller) {
        return caller.put(FINITE_STREAM, true);
    }

    /** Whether the work gets only the short part of a default drain. */
    public boolean mayBeEndless(LockOptions options) {
        return this == OPEN_STREAM && !options.isFinishOnCancel();
    }
}
