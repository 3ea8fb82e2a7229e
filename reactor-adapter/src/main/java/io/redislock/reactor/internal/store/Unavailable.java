package io.redislock.reactor.internal.store;

import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import org.jspecify.annotations.Nullable;

/** Makes the errors that callers get when the store fails or the locks are closed. */
public final class Unavailable {

    public static final String CLOSED = "these locks were closed";
    public static final String UNREACHABLE = "Redis cannot be reached";
    public static final String NO_MAJORITY = "no majority";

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
        return new LockUnavailableException(key.name(), opening(key.name()) + reason, cause, outcomeUnknown);
    }

    /** The message of a failure without the key; {@code null} for one that is not about the store. */
    static @Nullable String reason(Throwable failure) {
        String message = String.valueOf(failure.getMessage());
        if (failure instanceof LockUnavailableException unavailable) {
            return message.replace(opening(unavailable.key()), "");
        }
        return failure instanceof StoreFailure ? message : null;
    }

    private static String opening(String key) {
        return "The lock " + WireText.shown(key) + " is unavailable: ";
    }
}
