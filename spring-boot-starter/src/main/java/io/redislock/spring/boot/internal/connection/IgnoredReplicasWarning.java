package io.redislock.spring.boot.internal.connection;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/**
 * Warns at startup if an application's own locks bean ignores {@code redislock.replicas} or
 * {@code redislock.connected-replicas}, which the starter applies only to the bean that it creates. The mistake would
 * otherwise show only when a failover loses a lock. If the bean cannot wait for replicas at all, as with Redlock, the
 * startup fails.
 */
public record IgnoredReplicasWarning(int replicas, boolean connectedReplicas,
        ObjectProvider<ReactiveRedisLocks> locks)
        implements SmartInitializingSingleton {

    @Override
    public void afterSingletonsInstantiated() {
        if (replicas > 0 || connectedReplicas) {
            locks.ifUnique(this::warnOrFailIfUnapplied);
        }
    }

    private void warnOrFailIfUnapplied(ReactiveRedisLocks bean) {
        LockOptions defaults = bean.defaults();
        if (defaults == null
                || (connectedReplicas ? defaults.isConnectedReplicas() : defaults.replicas() >= replicas)) {
            return; // The bean is a mock (defaults == null), or already has the setting.
        }
        String property = connectedReplicas ? "redislock.connected-replicas" : "redislock.replicas";
        try {
            // The Mono is never subscribed to, so this call only validates the options and sends nothing to Redis.
            bean.acquire(HealthQuestion.KEY, connectedReplicas ? defaults.connectedReplicas()
                    : defaults.replicas(replicas));
        } catch (IllegalArgumentException unsupported) {
            throw new LocksNotStartedException(property + " is set, but " + unsupported.getMessage() + ".",
                    "Remove the property.", unsupported);
        }
        // This is only a warning, because a test may replace the locks bean but keep the application's properties.
        LOG.warn(property + " does not apply to a ReactiveRedisLocks bean that the application defines. "
                + "Build it with defaults(LockOptions.defaults()."
                + (connectedReplicas ? "connectedReplicas()" : "replicas(" + replicas + ")") + ").");
    }
}
