package io.redislock;

import org.jspecify.annotations.Nullable;

/**
 * Redis could not be reached, did not answer in time, or answered with an error; or too many calls were pending in this
 * process, or the locks were closed. Whether the lock is free is not known, so the caller should not do the work.
 *
 * @serial exclude
 */
public final class LockUnavailableException extends RedisLockException {

    private static final long serialVersionUID = 1L;

    private final boolean outcomeUnknown;

    /**
     * @param key the key as the caller gave it
     * @param message what happened, and what to do
     * @param cause the error of the client, if there was one
     * @param outcomeUnknown whether the command may have run on the server
     */
    public LockUnavailableException(String key, String message, @Nullable Throwable cause, boolean outcomeUnknown) {
        super(key, message, cause, true);
        this.outcomeUnknown = outcomeUnknown;
    }

    /**
     * {@return whether the command may have run on the server: its reply is missing, it was sent twice, or the
     * error does not rule that out, like a proxy's timeout} If false, it certainly had no effect. A key that an
     * acquisition may have taken is released in the background. A key that a {@code take} may have taken is released
     * only if a late reply confirms it, because its value is the caller's and may be shared.
     */
    public boolean outcomeUnknown() {
        return outcomeUnknown;
    }
}
