package io.redislock.reactor;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.composed.Candidacy;
import io.redislock.reactor.internal.composed.NestedCall;
import io.redislock.reactor.internal.composed.SeveralKeys;
import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.holding.Leases;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.internal.waiting.LockTable;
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
record Acquisition(Leases leases, Time clock, Closing closing, LockTable table, LockOptions options, Waiter waiter,
        @Nullable Scheduler scheduler) implements MonoDiscardOnCancel.Source<RedisLock> {

    @Override
    public Mono<RedisLock> run() {
        return Mono.deferContextual(context -> {
            WorkScope own = WorkScope.ofAcquisition(context);
            if (own != null) {
                own.servedBy(clock);
            }
            boolean nested = WorkScope.encloses(context);
            if (own != null && own.isTerm()) {
                Candidacy.endWhen(context, () -> closing.refusesLock(nested));
            }
            SeveralKeys.Part several = SeveralKeys.partOf(context);
            if (several != null) {
                several.servedBy(clock, table.admission()::spare);
                waiter.whenWaiting(several::waits);
            }
            WorkScope enclosing = WorkScope.around(context);
            if (enclosing == null) {
                return ownLease(several != null);
            }
            RedisLock joined = new NestedCall(leases, waiter.key(), options).join(enclosing, context);
            Mono<RedisLock> lock = joined == null ? ownLease(several != null) : unlessRefused(joined, nested, context);
            return nested ? lock : jobOfLeader(lock, enclosing, several);
        });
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

    private Mono<RedisLock> jobOfLeader(Mono<RedisLock> lock, WorkScope term, SeveralKeys.@Nullable Part several) {
        return lock.map(job -> ((LockHandle) job).asJobOfLeader()).onErrorResume(
                error -> error instanceof LockUnavailableException && closing.refusesLock(false), error -> {
                    Mono<RedisLock> refusal = closing.refusal(term, error);
                    if (several != null) {
                        several.giveUpAll(refusal); // or the drain would wait for its earlier keys
                    }
                    return refusal;
                });
    }

    @Override
    public void cancelled() {
        table.cancel(waiter);
    }

    @Override
    public void delivered(RedisLock lock, ContextView context) {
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
