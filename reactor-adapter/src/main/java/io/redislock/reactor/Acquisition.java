package io.redislock.reactor;

import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.waiting.Waiter;
import io.redislock.reactor.internal.work.WorkScope;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * Turns the lease that a {@link Waiter} gets into the user's handle. Renewal starts here, because the delivery may
 * wait for a busy scheduler.
 *
 * @param scheduler the one that the application has configured, if any
 */
record Acquisition(Waiter waiter, @Nullable Scheduler scheduler) implements MonoDiscardOnCancel.Source<RedisLock> {

    @Override
    public Mono<RedisLock> run() {
        return waiter.map(lease -> {
            LockHandle handle = new LockHandle(lease);
            lease.renewWhileReachable(handle);
            return handle;
        });
    }

    @Override
    public void cancelled() {
        waiter.cancelled();
    }

    @Override
    public void delivered(RedisLock lock, ContextView context) {
        ((LockHandle) lock).onDelivered();
        WorkScope scope = WorkScope.ofAcquisition(context);
        if (scope != null && scheduler != null) {
            scope.blockOn(scheduler);
        }
    }

    @Override
    public void abandon(RedisLock lock, ContextView context) {
        ((LockHandle) lock).abandon(context);
    }
}
