package io.redislock.reactor.internal.kept;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LocalHold;
import io.redislock.LockLoss;
import io.redislock.reactor.internal.time.HoldLimit;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.ActivityAwaitedAfterCancel;
import io.redislock.reactor.internal.work.EnclosingLocks;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * One key of an owner: the lease that it keeps, and the calls that take turns on it, in order. Readers have their turns
 * together. The owner counts as work under the lease, so closing waits for it.
 */
final class KeptKey {

    private record Kept(KeepableLock lock, WorkScope scope, Disposable activity, Disposable limit) {
    }

    /** A revocation prevents the commit, so no write can follow once the transaction has ended. */
    private static final ActivityAwaitedAfterCancel OPEN_TRANSACTION = new ActivityAwaitedAfterCancel() {
        @Override
        public boolean wasToldToStop() {
            return true;
        }

        @Override
        public LocalHold.Stage stageWhileStopping() {
            return LocalHold.Stage.WORK;
        }
    };

    private final @Nullable KeepingResponse response;
    private final Allowance allowance;
    @GuardedBy("this")
    private final Set<Turn> waiting = new LinkedHashSet<>();
    @GuardedBy("this")
    private final Set<Turn> running = new LinkedHashSet<>();
    volatile boolean ended;
    private volatile @Nullable Kept kept;
    private volatile @Nullable EnclosingLocks handler;
    private volatile boolean tentative;

    KeptKey(@Nullable KeepingResponse response, Allowance allowance) {
        this.response = response;
        this.allowance = allowance;
    }

    // ---- the lease -------------------------------------------------------------------------------------------------

    @Nullable KeepableLock lease() {
        Kept now = kept;
        return now == null ? null : now.lock;
    }

    boolean isTentative() {
        return tentative;
    }

    /**
     * Whether the owner gives up its lease for a call that cannot join it. It does so for a tentative lease, and for a
     * transaction's read lock. A read lock cannot be upgraded, and would have been released without the transaction.
     */
    boolean yieldsToCallThatNeedsMore() {
        KeepableLock lease = lease();
        return tentative || (response == null && lease != null && lease.options().isReadLock());
    }

    boolean wasReturnedBy(@Nullable EnclosingLocks work) {
        return work != null && work == handler;
    }

    void adopt(KeepableLock lock, @Nullable EnclosingLocks returnedBy, boolean mayYield) {
        tentative = mayYield && (tentative || kept == null);
        handler = returnedBy;
        if (response != null && tentative == mayYield) {
            allowance.raiseTo(lock.timeLeftOfCall());
        }
        if (keep(lock, turn -> false)) {
            Turn turn = new Turn(this, lock.options().isReadLock(), false);
            if (returnedBy != null) {
                turn.stopMinimumHold(); // The body is part of the call, so it need not wait out the minimum hold.
            }
            synchronized (this) {
                running.add(turn);
            }
            lock.addTurn(turn);
        }
    }

    /** @param shared selects which of the call's turns stay taken until this owner ends */
    boolean keep(KeepableLock lock, Predicate<Turn> shared) {
        KeepableLock joined;
        synchronized (this) {
            WorkScope scope = WorkScope.withoutEnclosingWork();
            joined = kept != null || ended ? null
                    : lock.joinAsOwner(shared, scope.contextForAcquisition(Context.empty()));
            if (joined == null) {
                return false;
            }
            scope.begin(joined, () -> { });
            kept = new Kept(joined, scope,
                    response == null ? scope.deferRelease(OPEN_TRANSACTION) : Disposables.disposed(),
                    joined.addLimit(newLimit(allowance.startCountdown(lock.time()))));
        }
        if (response != null) {
            joined.lost().map(joined::createLossError).subscribe(response::abort);
        }
        return true;
    }

    /**
     * Reaching the limit usually counts as a loss. A transaction keeps the lost lease, so that its commit is vetoed.
     * The key is left to expire, in case the commit has already been sent.
     */
    private HoldLimit newLimit(Supplier<Duration> countdown) {
        return new HoldLimit() {
            @Override
            public Duration remaining() {
                return countdown.get();
            }

            @Override
            public @Nullable LockLoss onReached() {
                if (kept == null || !tentative || response == null || response.isWritingFile()) {
                    return LockLoss.MAX_HOLD_REACHED;
                }
                giveUpLease().onErrorComplete().subscribe();
                return null;
            }
        };
    }

    void onExtended(Duration expiry, TimeSource time) {
        if (response == null) {
            allowance.pauseFor(expiry, time);
        }
    }

    Mono<Void> giveUpLease() {
        Kept last;
        synchronized (this) {
            last = kept;
            kept = null;
        }
        if (last == null) {
            return Mono.empty();
        }
        last.limit.dispose();
        last.activity.dispose();
        last.scope.exitAndReleaseIfLast();
        return last.lock.release().mapNotNull(released -> last.lock.errorIfLost()).flatMap(Mono::error);
    }

    /** The calls that still wait find no lease here, and go on as they would without this owner. */
    Mono<Void> end() {
        List<Turn> turns;
        synchronized (this) {
            ended = true;
            turns = List.copyOf(running);
        }
        turns.forEach(Turn::stopMinimumHold);
        Mono<Void> release = giveUpLease();
        admitWaitingCalls();
        return release;
    }

    // ---- turns -----------------------------------------------------------------------------------------------------

    /** Returns whether the turn has begun at once. {@link #leave} must follow in any case. */
    synchronized boolean enter(Turn turn) {
        boolean free = waiting.isEmpty() && hasRoomFor(turn);
        (free ? running : waiting).add(turn);
        return free;
    }

    void leave(Turn turn) {
        synchronized (this) {
            waiting.remove(turn);
            running.remove(turn);
        }
        admitWaitingCalls();
    }

    private void admitWaitingCalls() {
        List<Turn> admitted = new ArrayList<>(0);
        synchronized (this) {
            while (!waiting.isEmpty() && hasRoomFor(waiting.iterator().next())) {
                Turn next = waiting.iterator().next();
                waiting.remove(next);
                running.add(next);
                admitted.add(next);
            }
        }
        admitted.forEach(turn -> turn.admitted.tryEmitValue(true));
    }

    @GuardedBy("this")
    private boolean hasRoomFor(Turn turn) {
        return ended || running.isEmpty() || (turn.reader && running.iterator().next().reader);
    }
}
