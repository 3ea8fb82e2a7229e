package io.redislock.reactor;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.composed.NestedCall;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.holding.LockEnvironment;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.waiting.Waiter;
import io.redislock.reactor.internal.work.WorkScope;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * Turns the lease that a {@link Waiter} gets into the user's handle. Renewal starts here, because the delivery may
 * wait for a busy scheduler. A call that joins the lease of enclosing work never starts its waiter.
 *
 * @param scheduler the one that the application has configured, if any
 */
record Acquisition(LockEnvironment environment, LockOptions options, Waiter waiter, @Nullable Scheduler scheduler)
        implements MonoDiscardOnCancel.Source<RedisLock> {

    @Override
    public Mono<RedisLock> run() {
        return Mono.deferContextual(context -> {
            WorkScope enclosing = WorkScope.around(context);
            RedisLock share = enclosing == null ? null : new NestedCall(environment, waiter.key(), options)
                    .join(enclosing, WorkScope.ofAcquisition(context));
            return share == null ? ownLease() : Mono.just(share);
        });
    }

    private Mono<RedisLock> ownLease() {
        Mono<RedisLock> acquired = waiter.map(lease -> {
            LockHandle handle = new LockHandle(lease);
            lease.renewWhileReachable(handle);
            return handle;
        });
        // Closed locks say so even if Redis is unreachable too, or a candidate for leader would retry for ever.
        return !environment.closing().isClosed() ? acquired
                : acquired.onErrorMap(LockUnavailableException.class, any -> Unavailable.closed(waiter.key()));
    }

    @Override
    public void cancelled() {
        waiter.cancelled();
    }

    @Override
    public void delivered(RedisLock lock, ContextView context) {
        WaitBudget budget = WaitBudget.of(context);
        if (budget != null) {
            budget.spend(waiter.waited());
        }
        WorkScope scope = WorkScope.ofAcquisition(context);
        if (scope == null) {
            ((LockHandle) lock).onUsed();
            return;
        }
        scope.add((LockHandle) lock);
        if (scheduler != null) {
            scope.blockOn(scheduler);
        }
    }

    @Override
    public void abandon(RedisLock lock, ContextView context) {
        ((LockHandle) lock).abandon(context);
    }
}
