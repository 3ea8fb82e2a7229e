package io.redislock.reactor.internal.composed;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.Sharing;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.work.Grant;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.List;
import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

/**
 * An acquisition from inside work under a lock. If that work holds the same key, the call joins its lease, fails, or
 * waits with a warning.
 *
 * @param issuer identifies the locks instance that is called
 */
public record NestedCall(Object issuer, LockKey key, LockOptions options) {

    private static final Log LOG = Log.of(RedisLock.class);

    private static final String NO_UPGRADE = "holds its read lock, which cannot be upgraded: the writer would wait for"
            + " its own reader. Take the write lock first, or after the read lock is released";

    /**
     * A handle on an enclosing lease; {@code null} when the call has to acquire the key itself.
     *
     * @throws IllegalStateException when the enclosing lease cannot serve this call
     * @throws LockLostException when the lease that it would join is lost
     */
    public @Nullable RedisLock join(WorkScope enclosing, ContextView acquisition) {
        List<Grant> grants = enclosing.grantsOf(key);
        if (!options.isReentrant()) {
            checkWait(grants);
            return null;
        }
        String refusal = null;
        for (Grant grant : grants) {
            if (grant.state() == LockState.RELEASED && grant.loss().isEmpty()) {
                continue;
            }
            String obstacle = obstacle(grant);
            if (obstacle != null) {
                refusal = obstacle;
                continue;
            }
            // A new lease would hide from the work that others may have held the key in between.
            LockLostException loss = grant.lossError();
            if (loss != null) {
                throw loss;
            }
            Grant joined = grant.join(acquisition);
            if (joined != null) {
                return (RedisLock) joined.handle();
            }
        }
        if (refusal != null) {
            throw refused(refusal);
        }
        return null;
    }

    private @Nullable String obstacle(Grant grant) {
        LockOptions held = grant.options();
        if (grant.issuer() != issuer) {
            return "holds it through another ReactiveRedisLocks. Use one instance for both calls";
        }
        if (!Sharing.of(held).isCompatibleWith(key.sharing())) {
            return "holds it as another kind: permits do not mix with ordinary or read locks. Use separate keys";
        }
        if (isUpgradeOf(held)) {
            return NO_UPGRADE;
        }
        if (options.isFenced() && !held.isFenced()) {
            return "holds it without a fencing token. Add fenced() to the outer call";
        }
        RequiredReplicas replicas = RequiredReplicas.of(options);
        if (!replicas.areCoveredBy(held)) {
            return "may hold it on fewer replicas. Add " + replicas.option() + " to the outer call";
        }
        return null;
    }

    /** Leases of another instance do not count: it may use another Redis. */
    private void checkWait(List<Grant> grants) {
        for (Grant grant : grants) {
            Sharing held = Sharing.of(grant.options());
            if (grant.issuer() != issuer || !grant.isAcquired() || !held.isCompatibleWith(key.sharing())) {
                continue;
            }
            if (isUpgradeOf(grant.options())) {
                throw refused(NO_UPGRADE);
            }
            if (!held.isShared() || key.sharing().limit() == 1) {
                LOG.warn("A call for the lock {} waits for itself: the enclosing work holds that lock. "
                        + "Set reentrant() on the inner call to join its lease", WireText.shown(key.name()));
                return;
            }
        }
    }

    private boolean isUpgradeOf(LockOptions held) {
        return held.isReadLock() && !key.sharing().isShared();
    }

    private IllegalStateException refused(String reason) {
        return new IllegalStateException(
                "The lock " + WireText.shown(key.name()) + " cannot be acquired: the enclosing work " + reason);
    }
}
