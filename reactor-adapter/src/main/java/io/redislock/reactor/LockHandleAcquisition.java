package io.redislock.reactor;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.composed.AcquisitionInTransaction;
import io.redislock.reactor.internal.composed.ReentrantJoinAndDeadlockCheck;
import io.redislock.reactor.internal.composed.TransactionFinder;
import io.redislock.reactor.internal.composed.TransactionLocks;
import io.redislock.reactor.internal.composed.UsingWhenLocksToRelease;
import io.redislock.reactor.internal.holding.LeaseServices;
import io.redislock.reactor.internal.holding.ShutdownPhaseTracker;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.thread.CallingThread;
import io.redislock.reactor.internal.waiting.LockTable;
import io.redislock.reactor.internal.waiting.Waiter;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EngineClockAndStatus;
import io.redislock.reactor.internal.work.ReactorUsingWhen;
import io.redislock.reactor.internal.work.RequestWork;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * One call of {@code acquire} or {@code acquireOrFail}. It starts a {@link Waiter}, and wraps the granted lease in a
 * handle. A reentrant call that shares an outer call's lease never starts its waiter.
 *
 * <p>Renewal starts before the handle is delivered, because a busy scheduler may delay the delivery.
 */
record LockHandleAcquisition(LeaseServices leaseServices, EngineClockAndStatus engine, ShutdownPhaseTracker shutdown,
        LockTable table, LockOptions options, Waiter waiter,
        @Nullable Scheduler scheduler) implements MonoDiscardOnCancel.Source<RedisLock> {

    private static final int REENTRANT_CALLS_PER_STACK = 16;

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
                        onKeyBusy(locksToRelease, multiKeyPart, isFirstBusy.getAndSet(false)));
            }
            WorkScope enclosing = call.enclosingRunningScope();
            if (enclosing == null) {
                return acquireOrJoinTransaction(call, context);
            }
            RedisLock joined = new ReentrantJoinAndDeadlockCheck(leaseServices, waiter.key(), options)
                    .joinEnclosingLease(enclosing, context);
            Mono<RedisLock> lock = joined == null ? acquireOrJoinTransaction(call, context)
                    : onFreshStackIfDeep(emitUnlessClosing(joined, nested, context), enclosing, context);
            return nested ? lock : coordinateLeaderJob(lock, enclosing, multiKeyPart, context);
        });
    }

    private void onKeyBusy(UsingWhenLocksToRelease locksToRelease,
            CallContext.@Nullable MultiKeyCallbacks multiKeyPart, boolean isFirstBusy) {
        locksToRelease.checkForSelfDeadlock(leaseServices, waiter.key(), isFirstBusy, engine.time().nanoTime());
        if (multiKeyPart != null) {
            multiKeyPart.onWaitStarted();
        }
    }

    private Mono<RedisLock> acquireOrJoinTransaction(CallContext call, ContextView context) {
        CallContext.MultiKeyCallbacks multiKeyPart = call.multiKeyCallbacks();
        TransactionFinder.Enclosing transactions = TransactionLocks.findAround(context, waiter.key(), options);
        if (transactions == null) {
            return borrowOrAcquire(multiKeyPart, context);
        }
        boolean nested = call.isInsideRunningWork();
        return new AcquisitionInTransaction(leaseServices, waiter.key(), options, engine.time(), context,
                Mono.defer(() -> borrowOrAcquire(multiKeyPart, context)).map(LockHandle.class::cast),
                multiKeyPart == null ? () -> { } : multiKeyPart::onWaitStarted)
                .acquire(transactions).flatMap(lock -> emitUnlessClosing((LockHandle) lock, nested, context));
    }

    private Mono<RedisLock> borrowOrAcquire(CallContext.@Nullable MultiKeyCallbacks multiKeyPart, ContextView context) {
        RequestWork request = RequestWork.of(context);
        if (request == null || !request.responseLocks().keeps(leaseServices, waiter.key())) {
            return acquire(multiKeyPart != null);
        }
        return new ReentrantJoinAndDeadlockCheck(leaseServices, waiter.key(), options)
                .borrowFromResponse(request.responseLocks(), engine.time(),
                        multiKeyPart == null ? () -> { } : multiKeyPart::onWaitStarted, context)
                .flatMap(lent -> emitUnlessClosing(lent, true, context))
                .switchIfEmpty(Mono.defer(() -> acquire(multiKeyPart != null)));
    }

    private Mono<RedisLock> acquire(boolean oneOfSeveral) {
        return table.acquire(waiter).map(lease -> {
            LockHandle handle = new LockHandle(lease);
            lease.renewWhileReachable(handle, oneOfSeveral);
            return handle;
        });
    }

    /**
     * A reentrant call gets its lock at once, so its work starts on the stack of all the calls around it. That stack
     * would overflow. A caller of {@code BlockingLocks} runs the work itself, after the acquisition has returned.
     */
    private Mono<RedisLock> onFreshStackIfDeep(Mono<RedisLock> joined, WorkScope enclosing, ContextView context) {
        boolean deep = (enclosing.countReentrantCalls() + 1) % REENTRANT_CALLS_PER_STACK == 0;
        return deep && !CallingThread.awaits(context)
                ? engine.time().delayThenLeaveTimerThread(Duration.ZERO).then(joined) : joined;
    }

    /**
     * The reentrant call must already be registered as a holder. That way, a concurrent shutdown either sees the holder
     * and waits for it, or is detected here.
     */
    private Mono<RedisLock> emitUnlessClosing(RedisLock joined, boolean nested, ContextView context) {
        if (!shutdown.mustRejectAcquisition(nested)) {
            return Mono.just(joined);
        }
        abandon(joined, context);
        return Mono.error(Unavailable.closed(waiter.key()));
    }

    /**
     * Lets a leader's jobs, the calls nested in {@code whileLeader}, finish during a shutdown. A job's lock is marked
     * so that the shutdown waits for it. If the shutdown rejects a job, the error is delayed until the term has ended,
     * because it would fail the leader's whole pipeline, and so cancel the jobs that are still running.
     */
    private Mono<RedisLock> coordinateLeaderJob(Mono<RedisLock> lock, WorkScope term,
            CallContext.@Nullable MultiKeyCallbacks multiKeyPart, ContextView context) {
        return lock.map(job -> ((LockHandle) job).asJobOfLeader()).onErrorResume(
                error -> error instanceof LockUnavailableException && shutdown.mustRejectAcquisition(false), error -> {
                    Mono<RedisLock> rejection = shutdown.failAfterLeaderTerm(term, error);
                    if (multiKeyPart != null) {
                        // Release the call's other keys now, or they would hold up the shutdown until the delayed error
                        // arrives.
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
            if (!locksToRelease.tryAdd((LockHandle) lock, lock, options)) {
                abandon(lock, context);
            }
            return;
        }
        WorkScope scope = CallContext.of(context).acquiringScope();
        if (scope == null) {
            ((LockHandle) lock).onUsed();
            joinRequest((LockHandle) lock, context);
            return;
        }
        scope.addGrant((LockHandle) lock, scheduler);
    }

    /** A handle has no {@code WorkProtocol} to do this. */
    private void joinRequest(LockHandle lock, ContextView context) {
        RequestWork request = RequestWork.of(context);
        if (request == null) {
            return;
        }
        ReactorUsingWhen owner = ReactorUsingWhen.of(context);
        if (owner == null) {
            request.markBegun();
        } else {
            lock.disposeAfterRelease(request.track(lock.key(), lock.options().expiry(), engine.time(),
                    owner == ReactorUsingWhen.MONO && !options.isStopOnCancel(), null));
        }
    }

    @Override
    public void abandon(RedisLock lock, ContextView context) {
        ((LockHandle) lock).abandon(context);
    }
}
