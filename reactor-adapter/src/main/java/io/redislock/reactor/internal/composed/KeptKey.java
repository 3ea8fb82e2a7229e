package io.redislock.reactor.internal.composed;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LocalHold;
import io.redislock.LockLostException;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.ActivityAwaitedAfterCancel;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.function.Function;

import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * One key of a transaction: the lease that the transaction keeps, and the calls that take turns on it. Readers share a
 * turn. The transaction counts as work under the lease, so neither closing nor a revocation frees the key before it
 * has ended.
 */
final class KeptKey {

    private record Waiting(boolean reader, Sinks.One<Boolean> admitted) {
    }

    private record Kept(UndecoratedGrantedLock lock, WorkScope scope, Disposable activity) {

        Mono<Void> release() {
            return Mono.defer(() -> {
                activity.dispose();
                scope.exitAndReleaseIfLast();
                return lock.release().then();
            });
        }
    }

    /** A revocation prevents the commit, so the end of the transaction is the end of its writes. */
    private static final class OpenTransaction implements ActivityAwaitedAfterCancel {

        @Override
        public boolean wasToldToStop() {
            return true;
        }

        @Override
        public LocalHold.Stage stage() {
            return LocalHold.Stage.WORK;
        }
    }

    @GuardedBy("this")
    private final Queue<Waiting> waiting = new ArrayDeque<>(0);
    @GuardedBy("this")
    private int users;
    @GuardedBy("this")
    private boolean exclusive;
    @GuardedBy("this")
    private boolean ended;
    /** Changes only under the monitor. */
    private volatile @Nullable Kept kept;

    @Nullable UndecoratedGrantedLock lease() {
        Kept now = kept;
        return now == null ? null : now.lock;
    }

    @Nullable LockLostException errorIfLost() {
        UndecoratedGrantedLock lease = lease();
        return lease == null ? null : lease.errorIfLost();
    }

    /** @param join returns a further handle on the lease for the work in the given context, unless it was released */
    synchronized void keep(Function<ContextView, @Nullable UndecoratedGrantedLock> join) {
        if (kept != null || ended) {
            return;
        }
        WorkScope scope = WorkScope.withoutEnclosingWork();
        UndecoratedGrantedLock joined = join.apply(scope.contextForAcquisition(Context.empty()));
        if (joined != null) {
            scope.begin(joined, () -> { });
            kept = new Kept(joined, scope, scope.deferRelease(new OpenTransaction()));
        }
    }

    synchronized Mono<Void> giveUpLease() {
        Kept last = kept;
        kept = null;
        return last == null ? Mono.empty() : last.release();
    }

    synchronized Mono<Void> end() {
        ended = true;
        return giveUpLease();
    }

    /** Emits false if the wait has run out. After true, {@link #leave} must follow, so never cancel the result. */
    Mono<Boolean> awaitTurn(boolean reader, Duration wait, TimeSource time, Runnable onBusy) {
        Waiting call = new Waiting(reader, Sinks.one());
        synchronized (this) {
            if (waiting.isEmpty() && hasRoomFor(reader)) {
                enter(reader);
                return Mono.just(true);
            }
            if (wait.isZero()) {
                return Mono.just(false);
            }
            waiting.add(call);
        }
        onBusy.run();
        Disposable timer = time.schedule(() -> stopWaiting(call), wait);
        // The hop keeps each call off the stack of the previous one's release.
        return call.admitted.asMono().doOnNext(admitted -> timer.dispose())
                .delayUntil(admitted -> time.delayThenLeaveTimerThread(Duration.ZERO));
    }

    synchronized void enter(boolean reader) {
        exclusive = !reader || (exclusive && users > 0);
        users++;
    }

    void leave() {
        synchronized (this) {
            users--;
        }
        admitWaitingCalls();
    }

    private void stopWaiting(Waiting call) {
        synchronized (this) {
            if (!waiting.remove(call)) {
                return;
            }
        }
        call.admitted.tryEmitValue(false);
        admitWaitingCalls();
    }

    private void admitWaitingCalls() {
        List<Waiting> admitted = new ArrayList<>(0);
        synchronized (this) {
            for (Waiting next = waiting.peek(); next != null && hasRoomFor(next.reader); next = waiting.peek()) {
                enter(next.reader);
                admitted.add(waiting.remove());
            }
        }
        admitted.forEach(call -> call.admitted.tryEmitValue(true));
    }

    @GuardedBy("this")
    private boolean hasRoomFor(boolean reader) {
        return users == 0 || (reader && !exclusive);
    }
}
