package io.redislock.reactor.internal.composed;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.lease.NamedExpiry;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.time.AggregatedWarning;
import io.redislock.reactor.internal.work.EnclosingLocks;
import io.redislock.reactor.internal.work.ReactorUsingWhen;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * Handles a call for a key that the enclosing work may already hold. A reentrant call joins that lease without sending
 * a command. Any other call acquires as usual, with a warning if it would wait for the enclosing work. Either kind
 * fails if it would upgrade a read lock to the write lock.
 *
 * <p>A read lock inside a read lock joins too, where it can. A second lease would wait behind a writer that waits for
 * the first, and readers may overlap anyway.
 *
 * @param issuer identifies the locks on which the call is made
 */
public record ReentrantJoinAndDeadlockCheck(Object issuer, LockKey key, LockOptions options) {

    /** A cancel, a result and a blocking call pass through all levels on one stack. */
    private static final int MAX_DEPTH = 100;
    private static final Duration USUAL_MAXIMUM_HOLD = LockOptions.defaults().aroundWork().maxHold().orElseThrow();

    private static final String NO_UPGRADE_REASON =
            "holds its read lock, which cannot be upgraded: the writer would wait for"
            + " its own reader. Take the write lock first, or after the read lock is released";

    /**
     * Returns a new handle for the enclosing lease, or {@code null} if this call has to acquire the key itself.
     *
     * @throws IllegalStateException if the enclosing lease does not meet this call's options, or the call is nested too
     *     deeply
     * @throws LockLostException if the lease that this call would join is lost
     */
    public @Nullable RedisLock joinEnclosingLease(EnclosingLocks enclosing, ContextView context) {
        List<UndecoratedGrantedLock> grants = enclosing.findGrantsForKey(key);
        if (!options.isReentrant()) {
            RedisLock reader = joinEnclosingReader(enclosing, context);
            if (reader == null) {
                warnOrFailOnSelfDeadlock(grants);
            }
            return reader;
        }
        String rejectionReason = null;
        for (UndecoratedGrantedLock grant : grants) {
            if (grant.state() == LockState.RELEASED && grant.loss().isEmpty()) {
                continue;
            }
            String obstacle = findReasonNotToJoin(grant, "outer");
            if (obstacle != null) {
                rejectionReason = obstacle;
                continue;
            }
            // A new lease would hide from the work that other callers may have held the key in between.
            LockLostException loss = grant.errorIfLost();
            if (loss != null) {
                throw loss;
            }
            if (enclosing.countReentrantCalls() >= MAX_DEPTH) {
                throw cannotAcquireError("is already nested in " + MAX_DEPTH + " reentrant calls, which is the limit. "
                        + "Take the lock once, around the recursion");
            }
            UndecoratedGrantedLock joined = grant.join(context);
            if (joined != null) {
                return (RedisLock) joined.handle();
            }
        }
        if (rejectionReason != null) {
            throw cannotAcquireError(rejectionReason);
        }
        return null;
    }

    /** Returns a new handle for an enclosing read lock, or {@code null} if none can serve this call. */
    private @Nullable RedisLock joinEnclosingReader(EnclosingLocks enclosing, ContextView context) {
        if (!options.isReadLock() || !options.holdAtLeast().isZero() || !options.holdAfter().isZero()
                || enclosing.countReentrantCalls() >= MAX_DEPTH) {
            return null;
        }
        for (UndecoratedGrantedLock grant : enclosing.findGrantsForKey(key)) {
            boolean serves = grant.options().isReadLock() && grant.isAcquired()
                    && findReasonNotToJoin(grant, "outer") == null && isRenewedAsWanted(grant.options(), context);
            UndecoratedGrantedLock joined = serves ? grant.joinAsReader(options, context) : null;
            if (joined != null) {
                return (RedisLock) joined.handle();
            }
        }
        return null;
    }

    /** The call may outlast the enclosing work, so the lease must neither end too early, nor ignore its limit. */
    private boolean isRenewedAsWanted(LockOptions heldOptions, ContextView context) {
        Duration held = heldOptions.maxHold().orElse(null);
        boolean mayBeFixed = NamedExpiry.isIn(options) && ReactorUsingWhen.of(context) == null;
        Duration wanted = (mayBeFixed ? options : options.aroundWork()).maxHold().orElse(null);
        return held != null && wanted != null
                && (wanted.equals(held) || wanted.equals(USUAL_MAXIMUM_HOLD) && held.compareTo(wanted) > 0);
    }

    /** Call this when the call has found its semaphore full. With one permit, it has been warned already. */
    public void warnIfPermitIsHeldBy(EnclosingLocks enclosing, AggregatedWarning warning) {
        if (key.sharing().maxHolders() > 1 && enclosing.findGrantsForKey(key).stream()
                .anyMatch(grant -> grant.issuer() == issuer && grant.isAcquired())) {
            warning.warnOrCountForSummary(key.name());
        }
    }

    /** Returns the end of a sentence about the lease's holder, or {@code null} if the lease can serve this call. */
    public @Nullable String findReasonNotToJoin(UndecoratedGrantedLock grant, String which) {
        LockOptions heldOptions = grant.options();
        if (grant.issuer() != issuer) {
            return "holds it through another ReactiveRedisLocks. Use one instance for both calls";
        }
        if (!SharingMode.of(heldOptions).isAllowedOnSameKeyAs(key.sharing())) {
            return "holds it as another kind: permits do not mix with ordinary or read locks. Use separate keys";
        }
        if (isReadToWriteUpgrade(heldOptions)) {
            return NO_UPGRADE_REASON;
        }
        if (options.isFenced() && !heldOptions.isFenced()) {
            return "holds it without a fencing token. Add fenced() to the " + which + " call";
        }
        RequiredReplicas replicas = RequiredReplicas.of(options);
        if (!replicas.areCoveredBy(heldOptions)) {
            return "may hold it on fewer replicas. Add " + replicas.describeOption() + " to the " + which + " call";
        }
        return null;
    }

    private void warnOrFailOnSelfDeadlock(List<UndecoratedGrantedLock> grants) {
        for (UndecoratedGrantedLock grant : grants) {
            SharingMode heldSharing = SharingMode.of(grant.options());
            // Another issuer may use a different Redis.
            if (grant.issuer() != issuer || !grant.isAcquired() || !heldSharing.isAllowedOnSameKeyAs(key.sharing())) {
                continue;
            }
            if (isReadToWriteUpgrade(grant.options())) {
                throw cannotAcquireError(NO_UPGRADE_REASON);
            }
            if (!heldSharing.isShared() || key.sharing().maxHolders() == 1) {
                LOCK_LOG.warn("A call for the lock {} waits for itself: the enclosing work holds that lock. "
                        + "Set reentrant() on the inner call to join its lease", WireText.shown(key.name()));
                return;
            }
        }
    }

    private boolean isReadToWriteUpgrade(LockOptions heldOptions) {
        return heldOptions.isReadLock() && !key.sharing().isShared();
    }

    private IllegalStateException cannotAcquireError(String reason) {
        return new IllegalStateException(
                "The lock " + WireText.shown(key.name()) + " cannot be acquired: the enclosing work " + reason);
    }
}
