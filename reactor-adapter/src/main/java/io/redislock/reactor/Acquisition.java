package io.redislock.reactor;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.composed.NestedCall;
import io.redislock.reactor.internal.composed.Ownership;
import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.holding.Leases;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.waiting.LockTable;
import io.redislock.reactor.internal.waiting.Waiter;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.Engine;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.concurrent.atomic.AtomicBoolean;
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
record Acquisition(Leases leases, Engine engine, Closing closing, LockTable table, LockOptions options, Waiter waiter,
        @Nullable Scheduler scheduler) implements MonoDiscardOnCancel.Source<RedisLock> {

    @Override
    public Mono<RedisLock> run() {
        return Mono.deferContextual(context -> {
            CallContext call = CallContext.of(context);
            boolean nested = call.isNested();
            WorkScope own = call.acquiringFor();
            if (own != null) {
                own.servedBy(engine, nested);
            }
            CallContext.Part several = call.part();
            if (several != null) {
                several.servedBy(engine);
                waiter.whenWaiting(several::waits);
            }
            Ownership around = Ownership.around(context);
            if (around != null) {
                AtomicBoolean isNew = new AtomicBoolean(true);
                waiter.whenWaiting(() -> waits(around, several, isNew.getAndSet(false)));
            }
            WorkScope enclosing = call.enclosing();
            if (enclosing == null) {
                return ownLease(several != null);
            }
            RedisLock joined = new NestedCall(leases, waiter.key(), options).join(enclosing, context);
            Mono<RedisLock> lock = joined == null ? ownLease(several != null) : unlessRefused(joined, nested, context);
            return nested ? lock : jobOfLeader(lock, enclosing, several, context);
        });
    }

    private void waits(Ownership around, CallContext.@Nullable Part several, boolean isNew) {
        around.foundBusy(leases, waiter.key(), isNew, engine.time().nanoTime());
        if (several != null) {
            several.waits();
        }
    }

    private Mono<RedisLock> ownLease(boolean oneOfSeveral) {
        return table.acquire(waiter).map(lease -> {
            LockHandle handle = new LockHandle(lease);
            lease.renewWhileReachable(handle, oneOfSeveral);
            return handle;
        });
    }

    /** Checked after joining, so that a drain either waits for the call or refuses it. */
    private Mono<RedisLock> unlessRefused(RedisLock joined, boolean nested, ContextView context) {
        if (!closing.refusesLock(nested)) {
            return Mono.just(joined);
        }
        abandon(joined, context);
        return Mono.error(Unavailable.closed(waiter.key()));
    }

    private Mono<RedisLock> jobOfLeader(Mono<RedisLock> lock, WorkScope term, CallContext.@Nullable Part several,
            ContextView context) {
        return lock.map(job -> ((LockHandle) job).asJobOfLeader()).onErrorResume(
                error -> error instanceof LockUnavailableException && closing.refusesLock(false), error -> {
                    Mono<RedisLock> refusal = closing.refusal(term, error);
                    if (several != null) {
                        several.giveUpAll(refusal); // or the drain would wait for its earlier keys
                    }
                    return Ownership.refused(context, refusal);
                });
    }

    @Override
    public void cancelled() {
        table.cancel(waiter);
    }

    @Override
    public void delivered(RedisLock lock, ContextView context) {
        Ownership owner = Ownership.of(context);
        if (owner != null) {
            if (!owner.add((LockHandle) lock, lock, options.isFinishOnCancel())) {
                abandon(lock, context);
            }
            return;
        }
        WorkScope scope = CallContext.of(context).acquiringFor();
        if (scope == null) {
            ((LockHandle) lock).onUsed();
            return;
        }
        scope.add((LockHandle) lock, scheduler);
    }

    @Override
    public void abandon(RedisLock lock, ContextView context) {
        ((LockHandle) lock).abandon(context);
    }
}
