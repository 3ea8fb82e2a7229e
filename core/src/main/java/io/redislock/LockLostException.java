package io.redislock;

import io.redislock.internal.protocol.WireText;

/**
 * The lock was lost during the work under it. The work was cancelled, or had ended before the loss was noticed. Another
 * owner may have worked at the same time.
 *
 * @serial exclude
 */
public final class LockLostException extends RedisLockException {

    private static final long serialVersionUID = 1L;

    private final LockLoss reason;
    private final boolean revoked;

    /**
     * @param key the key as the caller gave it
     * @param reason why the lock was lost
     */
    public LockLostException(String key, LockLoss reason) {
        this(key, reason, false, describe(reason, ", or was revoked"));
    }

    /**
     * @param key the key as the caller gave it
     * @param reason why the lock was lost
     * @param revoked whether a revocation was the cause
     */
    public LockLostException(String key, LockLoss reason, boolean revoked) {
        this(key, reason, revoked, revoked ? "it was revoked" : describe(reason, ""));
    }

    private LockLostException(String key, LockLoss reason, boolean revoked, String cause) {
        super(key, "The lock " + WireText.shown(key) + " was lost while work ran under it: " + cause, null, true);
        this.reason = reason;
        this.revoked = revoked;
    }

    /** {@return why the lock was lost} */
    public LockLoss reason() {
        return reason;
    }

    /** {@return whether the lock was revoked} The reason is then {@link LockLoss#MAX_HOLD_REACHED}. */
    public boolean isRevoked() {
        return revoked;
    }

    private static String describe(LockLoss reason, String orRevoked) {
        return reason + switch (reason) {
            case EXPIRED -> ", its deadline passed without an extension";
            case DELETED -> ", its key was gone before its time; another owner may have been at work at the same time";
            case TAKEN_OVER -> ", its key is another owner's, who may have been at work at the same time";
            case MAX_HOLD_REACHED -> ", it was held for as long as autoRenew allows" + orRevoked + ". To allow more "
                    + "time, raise autoRenew, or the timeout of a transaction that keeps the lock. For work that never "
                    + "ends, elect a leader with whileLeader, or with @Leader in Spring Boot";
            case CLOSED -> ", the locks were closed and their drain timeout was over. To let work finish, set "
                    + "the builder's drainTimeout, or redislock.drain-timeout in Spring Boot, to more than the work "
                    + "takes";
        };
    }
}
