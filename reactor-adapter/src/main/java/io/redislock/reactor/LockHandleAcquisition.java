package io.redislock.reactor;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.composed.ReentrantJoinAndDeadlockCheck;
import io.redislock.reactor.internal.composed.UsingWhenLocksToRelease;
import io.redislock.reactor.internal.holding.LeaseServices;
import io.redislock.reactor.internal.holding.ShutdownPhaseTracker;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.waiting.LockTable;
import io.redislock.reactor.internal.waiting.Waiter;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EngineClockAndStatus;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * One call of {@code acquire} or {@code acquireOrFail}. It starts a {@link Waiter}, which waits for the lock and
 * obtains a lease on the key. It then wraps that lease in the {@link RedisLock} that the application receives.
 *
 * <p>Automatic renewal of the lease starts before the {@code RedisLock} is delivered, because a busy scheduler may
 * delay the delivery. A reentrant call that shares the lease of the outer call has nothing to wait for, so its
 * {@code Waiter} is never started.
 *
 * @param scheduler the scheduler on which the application wants to receive results, or {@code null} if it has
 *     configured none
 */
record LockHandleAcquisition(LeaseServices leaseServices, EngineClockAndStatus engine, ShutdownPhaseTracker shutdown,
        LockTable table, LockOptions options, Waiter waiter,
        @Nullable Scheduler scheduler) implements MonoDiscardOnCancel.Source<RedisLock> {

    @Override
    public Mono<RedisLock> run() {
        return Mono.deferContextual(context -> {
            CallContext call = CallContext.of(context);
            boolean nested = call.isInsideRunningWork();
            WorkScope acquiringScope = call.acquiringScope();
            if (acquiringScope != null) {
                acquiringScope.setClockAndShutdownCheck(engine, nested);
            }
            CallContext.MultiKeyCallbacks multiKeyPart = call.multiKeyCallbacks();
            if (multiKeyPart != null) {
                multiKeyPart.attachEngine(engine);
                waiter.setWaitingCallback(multiKeyPart::onWaitStarted);
            }
            UsingWhenLocksToRelease locksToRelease = UsingWhenLocksToRelease.findEnclosing(context);
            if (locksToRelease != null) {
                AtomicBoolean isFirstBusy = new AtomicBoolean(true);
                waiter.setWaitingCallback(() ->
                        checkSelfDeadlockAndReportWait(locksToRelease, multiKeyPart, isFirstBusy.getAndSet(false)));
            }
            WorkScope enclosing = call.enclosingRunningScope();
            if (enclosing == null) {
                return acquireOwnLease(multiKeyPart != null);
            }
            RedisLock joined = new ReentrantJoinAndDeadlockCheck(leaseServices, waiter.key(), options)
                    .joinEnclosingLease(enclosing, context);
            Mono<RedisLock> lock = joined == null ? acquireOwnLease(multiKeyPart != null)
                    : emitUnlessClosing(joined, nested, context);
            return nested ? lock : coordinateLeaderJobWithShutdown(lock, enclosing, multiKeyPart, context);
        });
    }

    private void checkSelfDeadlockAndReportWait(UsingWhenLocksToRelease locksToRelease,
            CallContext.@Nullable MultiKeyCallbacks multiKeyPart, boolean isFirstBusy) {
        locksToRelease.checkForSelfDeadlock(leaseServices, waiter.key(), isFirstBusy, engine.time().nanoTime());
        if (multiKeyPart != null) {
            multiKeyPart.onWaitStarted();
        }
    }

    private Mono<RedisLock> acquireOwnLease(boolean oneOfSeveral) {
        return table.acquire(waiter).map(lease -> {
            LockHandle handle = new LockHandle(lease);
            lease.renewWhileReachable(handle, oneOfSeveral);
            return handle;
        });
    }

    /**
     * Emits the lock of a reentrant call. If the library is shutting down and rejects the call, releases the lock and
     * fails instead.
     *
     * <p>The call must already be registered as a holder. That way, a concurrent shutdown either sees the holder and
     * waits for it, or is detected here.
     */
    private Mono<RedisLock> emitUnlessClosing(RedisLock joined, boolean nested, ContextView context) {
        if (!shutdown.mustRejectAcquisition(nested)) {
            return Mono.just(joined);
        }
        abandon(joined, context);
        return Mono.error(Unavailable.closed(waiter.key()));
    }

    /**
     * Lets an elected leader's jobs finish during a shutdown. A job is a lock call, such as {@code withLock}, that the
     * application makes inside {@code whileLeader}.
     * <ul>
     * <li>If the job gets its lock, this method marks the lock so that a shutdown waits for the job to finish.
     * <li>If a shutdown rejects the job, this method delays the error until the leadership has ended. An immediate
     *     error would fail the leader's whole pipeline, and so cancel the jobs that are still running.
     * </ul>
     */
    private Mono<RedisLock> coordinateLeaderJobWithShutdown(Mono<RedisLock> lock, WorkScope term,
            CallContext.@Nullable MultiKeyCallbacks multiKeyPart, ContextView context) {
        return lock.map(job -> ((LockHandle) job).asJobOfLeader()).onErrorResume(
                error -> error instanceof LockUnavailableException && shutdown.mustRejectAcquisition(false), error -> {
                    Mono<RedisLock> rejection = shutdown.failAfterLeaderTerm(term, error);
                    if (multiKeyPart != null) {
                        // A shutdown has rejected one key of a call that needs several, such as withLocks. The call
                        // runs inside whileLeader, so its error is held back until the leadership ends, to let the
                        // leader's other work finish. Release the call's other keys now. Otherwise the call would keep
                        // them until its error arrives, and hold up the shutdown.
                        multiKeyPart.releaseAllAndAbort(rejection);
                    }
                    return UsingWhenLocksToRelease.abortEnclosingAcquisitionsNow(context, rejection);
                });
    }

    @Override
    public void cancelled() {
        table.cancel(waiter);
    }

    @Override
    public void delivered(RedisLock lock, ContextView context) {
        UsingWhenLocksToRelease locksToRelease = UsingWhenLocksToRelease.findResponsibleForRelease(context);
        if (locksToRelease != null) {
            if (!locksToRelease.tryAdd((LockHandle) lock, lock, options.isFinishOnCancel())) {
                abandon(lock, context);
            }
            return;
        }
        WorkScope scope = CallContext.of(context).acquiringScope();
        if (scope == null) {
            ((LockHandle) lock).onUsed();
            return;
        }
        scope.addGrant((LockHandle) lock, scheduler);
    }

    @Override
    public void abandon(RedisLock lock, ContextView context) {
        ((LockHandle) lock).abandon(context);
    }
}
