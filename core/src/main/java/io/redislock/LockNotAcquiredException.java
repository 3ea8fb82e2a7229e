package io.redislock;

import io.redislock.internal.protocol.KeyChange;
import io.redislock.internal.protocol.WireText;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The lock stayed busy until the end of the wait. An everyday outcome, so it carries no stack trace.
 *
 * @serial exclude
 */
public final class LockNotAcquiredException extends RedisLockException {

    private static final long serialVersionUID = 1L;

    private final long attempts;
    private final Duration waited;
    private final @Nullable Duration holderRemaining;
    private final @Nullable Duration heldHereFor;

    /**
     * @param key the key as the caller gave it
     * @param attempts how many attempts there were, at least 1
     * @param waited time from the subscription to the last answer
     * @param holderRemaining what is left of the holder's lease, {@code null} when its key has no expiry or it is not
     *     known
     * @param heldHereFor how long a holder in this process has had it, {@code null} when the holder is elsewhere
     */
    public LockNotAcquiredException(String key, long attempts, Duration waited, @Nullable Duration holderRemaining,
            @Nullable Duration heldHereFor) {
        this(key, attempts, waited, holderRemaining, heldHereFor, "");
    }

    private LockNotAcquiredException(String key, long attempts, Duration waited, @Nullable Duration holderRemaining,
            @Nullable Duration heldHereFor, String hint) {
        super(key, message(key, attempts, waited, holderRemaining, heldHereFor) + hint, null, false);
        this.heldHereFor = heldHereFor;
        this.attempts = attempts;
        this.waited = waited;
        this.holderRemaining = holderRemaining;
    }

    /**
     * {@return an exception whose message also names the option that ended the wait}
     *
     * @param key the key as the caller gave it
     * @param attempts how many attempts there were, at least 1
     * @param waited time from the subscription to the last answer
     * @param holderRemaining what is left of the holder's lease, {@code null} when its key has no expiry or it is not
     *     known
     * @param heldHereFor how long a holder in this process has had it, {@code null} when the holder is elsewhere
     * @param options those of the call
     */
    public static LockNotAcquiredException limitedBy(String key, long attempts, Duration waited,
            @Nullable Duration holderRemaining, @Nullable Duration heldHereFor, LockOptions options) {
        boolean timeIsUp = options.waitAtMost().filter(limit -> waited.compareTo(limit) >= 0).isPresent();
        // A call for several keys turns its retries into a time, so a time that is up may stand for either limit.
        String limit = options.maxRetries() == Long.MAX_VALUE ? "waitAtMost"
                : (timeIsUp ? "the shorter of waitAtMost and " : "") + "maxRetries = " + options.maxRetries();
        return new LockNotAcquiredException(key, attempts, waited, holderRemaining, heldHereFor,
                "; the wait was limited by " + limit);
    }

    /**
     * {@return the exception for a key that has no expiry, and so is probably no lock}
     *
     * @param key the key as the caller gave it
     * @param attempts how many attempts there were, at least 1
     * @param waited time from the subscription to the last answer
     */
    public static LockNotAcquiredException neverExpiring(String key, long attempts, Duration waited) {
        return new LockNotAcquiredException(key, attempts, waited, null, null, "; its key never expires, so it may be "
                + "data and not a lock. Give the lock another key or set a keyPrefix, and do not delete the key "
                + "unread. " + KeyChange.WARNING);
    }

    /**
     * {@return a copy whose message ends with a likely cause, in place of the option that ended the wait}
     *
     * @param hint the cause and its remedy, beginning in lower case
     */
    public LockNotAcquiredException withHint(String hint) {
        return new LockNotAcquiredException(key(), attempts, waited, holderRemaining, heldHereFor, "; " + hint);
    }

    /**
     * {@return the number of attempts} It includes attempts that were not sent because other callers in this process
     * came first, and additional ones that were made because the lock may have become free.
     */
    public long attempts() {
        return attempts;
    }

    /** {@return the time from the subscription to the last answer} */
    public Duration waited() {
        return waited;
    }

    /**
     * {@return what was left of the holder's lease at the end of the wait} Empty when the holder's key has no expiry,
     * or when this process has not asked Redis about this holder. The holder may release earlier, or extend.
     */
    public Optional<Duration> holderRemaining() {
        return Optional.ofNullable(holderRemaining);
    }

    /**
     * {@return how long a holder in this process has had the lock; empty when the holder is elsewhere} Without
     * {@link LockOptions#reentrant()} it may be the caller itself.
     */
    public Optional<Duration> heldHereFor() {
        return Optional.ofNullable(heldHereFor);
    }

    private static String message(String key, long attempts, Duration waited, @Nullable Duration holderRemaining,
            @Nullable Duration heldHereFor) {
        return "The lock " + WireText.shown(key) + " was not acquired: busy through " + attempts
                + (attempts == 1 ? " attempt in " : " attempts in ") + waited.toMillis() + " ms"
                + (heldHereFor == null ? "" : "; this process has held it for " + heldHereFor.toMillis() + " ms")
                + (holderRemaining == null ? "" : "; the holder's lease has " + holderRemaining.toMillis()
                        + " ms left unless it is extended");
    }
}
