package io.redislock;

import io.redislock.internal.lease.WorkErrorMarker;
import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The base of all errors that concern a lock, with its key.
 *
 * <p>The subclasses are the outcomes that callers treat differently: another owner holds the lock
 * ({@link LockNotAcquiredException}), Redis failed or could not be asked, as when too many calls are pending
 * ({@link LockUnavailableException}), or the lock was lost while it was held ({@link LockLostException}). Others may be
 * added, so a {@code switch} needs a {@code default}.
 *
 * @serial exclude
 */
public sealed abstract class RedisLockException extends RuntimeException
        permits LockNotAcquiredException, LockLostException, LockUnavailableException {

    private static final long serialVersionUID = 1L;

    private final String key;
    /** Carries the mark of {@link WorkErrorMarker} to a deserialized copy. */
    private boolean fromWork;

    RedisLockException(String key, String message, @Nullable Throwable cause, boolean withStackTrace) {
        super(message, cause, true, withStackTrace);
        this.key = key;
    }

    /**
     * {@return a test for the error of a call whose lock stayed busy, so that its work never began} A busy lock inside
     * the work does not pass it.
     *
     * <pre>{@code
     * locks.withLock("import", locks.defaults().noWait(), lock -> importAll())
     *         .onErrorComplete(busy());
     * }</pre>
     *
     * <p>It describes the one call that it directly follows: after {@code first.then(second)} or a retry, earlier work
     * may have run. Work under a handle from {@code acquire} is not known to it.
     */
    public static Predicate<Throwable> busy() {
        return failure -> failure instanceof LockNotAcquiredException && !WorkErrorMarker.isFromWork(failure);
    }

    /**
     * {@return a test for the error of a call whose lock was unavailable, so that its work never began} That includes
     * shutdown and overload, and another caller may hold the lock. The limits of {@link #busy()} apply.
     */
    public static Predicate<Throwable> unavailable() {
        return failure -> failure instanceof LockUnavailableException && !WorkErrorMarker.isFromWork(failure);
    }

    /** {@return the key of the lock as the caller gave it, without a configured prefix} */
    public String key() {
        return key;
    }

    private void writeObject(ObjectOutputStream out) throws IOException {
        fromWork = WorkErrorMarker.isFromWork(this);
        out.defaultWriteObject();
    }

    private void readObject(ObjectInputStream in) throws IOException, ClassNotFoundException {
        in.defaultReadObject();
        if (fromWork) {
            WorkErrorMarker.markAsFromWork(this);
        }
    }
}
