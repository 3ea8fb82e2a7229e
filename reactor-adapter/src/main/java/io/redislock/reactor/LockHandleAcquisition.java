package io.redislock.reactor;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.composed.ReentrantJoinAndDeadlockCheck;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.LeaseServices;
import io.redislock.reactor.internal.kept.AcquisitionInOwners;
import io.redislock.reactor.internal.kept.Awaiter;
import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.thread.CallingThread;
import io.redislock.reactor.internal.usingwhen.UsingWhenLocksToRelease;
import io.redislock.reactor.internal.waiting.LockTable;
import io.redislock.reactor.internal.waiting.Waiter;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EnclosingLocks;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.EngineClockAndStatus;
import io.redislock.reactor.internal.work.LeaderTerm;
import io.redislock.reactor.internal.work.ReactorUsingWhen;
import io.redislock.reactor.internal.work.SubscriberChain;
import io.redislock.reactor.internal.work.UpcomingWork;
import io.redislock.reactor.internal.work.WorkKind;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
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
        return SubscriberChain.defer(subscriber -> Mono.defer(() -> start(subscriber.currentContext(), subscriber)));
    }

    private Mono<RedisLock> start(ContextView context, Object subscriber) {
        CallContext call = CallContext.of(context);
        boolean inWork = call.isInsideRunningWork();
        boolean nested = inWork || AcquisitionInOwners.transactions().keepsLease(context, subscriber)
                || shutdown.usingWhens().tryAdmit(context, subscriber);
        UpcomingWork acquiringScope = call.acquiringScope();
        if (acquiringScope != null) {
            acquiringScope.setClockAndShutdownCheck(engine, nested);
        }
        CallContext.MultiKeyCallbacks multiKeyPart = call.multiKeyCallbacks();
        if (multiKeyPart != null) {
            multiKeyPart.attachEngine(engine);
            waiter.addWaitingCallback(multiKeyPart::onWaitStarted);
        }
        UsingWhenLocksToRelease locksToRelease = UsingWhenLocksToRelease.findEnclosing(context);
        if (locksToRelease != null) {
            AtomicBoolean isFirstBusy = new AtomicBoolean(true);
            waiter.addWaitingCallback(() -> locksToRelease.checkForSelfDeadlock(leaseServices, waiter.key(),
                    isFirstBusy.getAndSet(false), engine.time().nanoTime()));
        }
        AcquisitionInOwners.transactions().beforeAcquisition(context, options);
        var enclosing = call.enclosingRunningScope();
        Mono<LockHandle> ownLease = acquire(multiKeyPart != null);
        if (nested && !inWork) {
            ownLease = ownLease.contextWrite(CallContext::asAwaitedByRunningWork);
        }
        if (enclosing == null) {
            return acquireOrJoinOwner(ownLease, multiKeyPart, context, subscriber);
        }
        var check = new ReentrantJoinAndDeadlockCheck(leaseServices, waiter.key(), options);
        if (options.permits().isPresent()) {
            waiter.addWaitingCallback(() -> check.warnIfPermitIsHeldBy(enclosing, leaseServices.nestedPermitWarning));
        }
        RedisLock joined = check.joinEnclosingLease(enclosing, context);
        Mono<RedisLock> lock = joined == null ? acquireOrJoinOwner(ownLease, multiKeyPart, context, subscriber)
                : onFreshStackIfDeep(emitUnlessClosing(joined, nested, context), enclosing, context);
        return nested ? lock : coordinateLeaderJob(lock, enclosing, multiKeyPart, context);
    }

    /** The drain admits a call that joins an owner's lease, because that owner is running work. */
    private Mono<RedisLock> acquireOrJoinOwner(Mono<LockHandle> acquisition,
            CallContext.@Nullable MultiKeyCallbacks multiKeyPart, ContextView context, Object subscriber) {
        LeaseOwner response = LeaseOwner.responseOf(context);
        AcquisitionInOwners inOwners =
                AcquisitionInOwners.find(leaseServices, waiter.key(), options, context, subscriber);
        Mono<LockHandle> ownLease = acquisition;
        if (response != null) {
            Disposable.Swap wait = Disposables.swap();
            waiter.addWaitingCallback(() -> {
                if (!new Awaiter(context, subscriber).isJob()) {
                    wait.update(response.onCallWaiting());
                }
            });
            waiter.disposeOnCancel(inOwners == null ? wait : Disposables.composite(wait, inOwners));
            ownLease = acquisition.doOnTerminate(wait::dispose);
        } else if (inOwners != null) {
            waiter.disposeOnCancel(inOwners);
        }
        if (inOwners == null) {
            return Mono.from(ownLease);
        }
        return inOwners.acquire(new AcquisitionInOwners.Engine(engine.time(), ownLease,
                        waiter.reportBusy().map(LockHandle::new),
                        multiKeyPart == null ? () -> { } : multiKeyPart::onWaitStarted))
                .flatMap(lock -> emitUnlessClosing((LockHandle) lock, true, context));
    }

    private Mono<LockHandle> acquire(boolean oneOfSeveral) {
        // Lambdas that capture nothing keep a pending call small.
        return table.acquire(waiter).map(oneOfSeveral ? lease -> wrap(lease, true) : lease -> wrap(lease, false));
    }

    private static LockHandle wrap(HeldLease lease, boolean oneOfSeveral) {
        LockHandle handle = new LockHandle(lease);
        lease.renewWhileReachable(handle, oneOfSeveral);
        return handle;
    }

    /**
     * A reentrant call gets its lock at once, so its work starts on the stack of all the calls around it. That stack
     * would overflow. A caller of {@code BlockingLocks} runs the work itself, after the acquisition has returned.
     */
    private Mono<RedisLock> onFreshStackIfDeep(Mono<RedisLock> joined, EnclosingLocks enclosing, ContextView context) {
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
    private Mono<RedisLock> coordinateLeaderJob(Mono<RedisLock> lock, LeaderTerm term,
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
        UpcomingWork scope = CallContext.of(context).acquiringScope();
        if (scope == null) {
            ((LockHandle) lock).onUsed();
            joinRequest((LockHandle) lock, context);
            return;
        }
        scope.addGrant((LockHandle) lock, scheduler);
    }

    /** A handle has no {@code WorkProtocol} to do this. */
    private void joinRequest(LockHandle lock, ContextView context) {
        EnclosingRequest request = EnclosingRequest.of(context);
        if (request != null) {
            ReactorUsingWhen owner = ReactorUsingWhen.of(context);
            lock.disposeAfterRelease(request.track(new EnclosingRequest.Work(owner == null ? WorkKind.BARE_HANDLE
                    : owner.kind(), lock.key(), options, false, options.expiry(), engine.time(), null)));
        }
    }

    @Override
    public void abandon(RedisLock lock, ContextView context) {
        ((LockHandle) lock).abandon(context);
    }
}
