package io.redislock.spring.boot.internal.leader;

import io.redislock.reactor.internal.work.EnclosingLeader;
import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.FinishingWork;
import io.redislock.reactor.internal.work.Reprieve;
import io.redislock.spring.boot.internal.transaction.ReprievedTransaction;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.util.context.ContextView;

/** The stop of one candidacy, from which its locked work has the drain timeout to finish. */
final class LeaderStop implements EnclosingLeader {

    private static final String OVERDUE = "It has not finished within the drain timeout after its leader stopped. "
            + "Raise redislock.drain-timeout, or set stopOnCancel if it is safe to stop halfway";

    private final Set<EnclosingWork> running = ConcurrentHashMap.newKeySet();
    private volatile @Nullable Long stoppedAtNanos;

    /** Call this just before the cancel. */
    void begin() {
        stoppedAtNanos = System.nanoTime();
        running.forEach(LeaderStop::keepTermUntilCancelArrives);
    }

    boolean hasBegun() {
        return stoppedAtNanos != null;
    }

    @Override
    public @Nullable Reprieve findReprieve(ContextView caller, EnclosingWork work, Duration drainTimeout) {
        if (drainTimeout.isZero()) {
            return null;
        }
        running.add(work);
        work.whenEnded().subscribe(null, null, () -> running.remove(work));
        if (hasBegun()) {
            keepTermUntilCancelArrives(work);
        }
        return ReprievedTransaction.passToTransaction(new Reprieve(work.time(), () -> {
            Long since = stoppedAtNanos;
            return since == null ? Duration.ZERO : drainTimeout.minusNanos(System.nanoTime() - since);
        }, OVERDUE), caller);
    }

    /** An operator that is busy, such as {@code flatMap}, passes the cancel on after the term has seen it return. */
    private static void keepTermUntilCancelArrives(EnclosingWork work) {
        EnclosingWork enclosing = work.outer();
        if (enclosing != null) {
            Disposable hold = enclosing.deferRelease();
            work.whenEnded().or(work.time().delayThenLeaveTimerThread(FinishingWork.CANCEL_IN_TRANSIT).then())
                    .subscribe(null, timerShutDown -> hold.dispose(), hold::dispose);
        }
    }
}
