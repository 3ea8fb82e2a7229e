package io.redislock.reactor.internal.store;

import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import org.jspecify.annotations.Nullable;

/**
 * Makes the errors that callers get. {@link OutageReporter} ignores these, so it must see a {@link StoreFailure} first.
 */
public final class Unavailable {

    public static final String CLOSED = "these locks were closed";
    /** The advice that follows Redis's reply to an unknown command. */
    public static final String NEEDS_SCRIPTS = ". Locks need Lua scripts, which this server does not run. "
            + "It may be a Sentinel: if so, configure it as one, with the name of its master";

    /** Marks the cause of a failure: the Redis user lacks a permission. */
    public interface Denied {
    }

    private Unavailable() {
    }

    public static boolean isDenied(Throwable failure) {
        return failure instanceof LockUnavailableException && failure.getCause() instanceof Denied;
    }

    /** Turns a {@link StoreFailure} into an error with the key, and returns anything else as it is. */
    public static Throwable unavailable(LockKey key, Throwable failure) {
        if (failure instanceof StoreFailure store) {
            return unavailable(key, String.valueOf(store.getMessage()), store.getCause(), store.outcomeUnknown());
        }
        return failure;
    }

    public static LockUnavailableException unavailable(LockKey key, String reason, boolean outcomeUnknown) {
        return unavailable(key, reason, null, outcomeUnknown);
    }

    public static LockUnavailableException closed(LockKey key) {
        return unavailable(key, CLOSED, false);
    }

    private static LockUnavailableException unavailable(LockKey key, String reason,
            @Nullable Throwable cause, boolean outcomeUnknown) {
        return new LockUnavailableException(key.name(),
                "The lock " + WireText.shown(key.name()) + " is unavailable: " + reason, cause, outcomeUnknown);
    }
}
