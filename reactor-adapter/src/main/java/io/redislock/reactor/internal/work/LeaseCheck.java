package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import io.redislock.reactor.internal.time.TimeSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import reactor.core.publisher.Mono;

/**
 * Decides by the clock whether a reactive transaction may commit. Create it when the transaction begins.
 *
 * <p><b>The problem.</b> A loss cancels the work, and the cancel rolls its transactions back. But after a pause of the
 * process, all timers and replies are due at once, so the work can reach its commit before the cancel arrives.
 *
 * <p><b>Clean-ups.</b> A transaction that begins after the work was cancelled, as in a {@code finally} block, is a
 * <i>clean-up</i>. It does not rely on a lock that is lost already, and commits without it. Only the innermost running
 * work counts, because finishing work does not stop when the work around it is cancelled. The announcement of the loss
 * would be the wrong test, since the work goes on until the cancel.
 *
 * <p><b>Waiting for the cancel.</b> A cancel runs the application's handlers on its way. Meanwhile, the work can begin
 * a transaction on another thread, which looks like a clean-up. It commits only after the cancel has returned, and is
 * rolled back if the cancel has reached it. A failed check waits for the cancel too. The work thus ends as after any
 * other loss, and its error handlers do not run in place of its clean-up. Both waits are limited, because a handler may
 * block on its transaction, and a cancel does not reach every transaction.
 */
public final class LeaseCheck {

    private final List<LockProtectingWork> requiredLocks = new ArrayList<>(2);
    private final List<Mono<Void>> earlierCancels = new ArrayList<>(0);
    private final WorkScope innermost;
    private final TimeSource time;
    private final boolean ignoresLoss;

    public LeaseCheck(WorkScope current) {
        boolean cleanUp = current.isCleaningUp();
        boolean ignored = false;
        for (WorkScope scope = current; scope != null; scope = scope.outer()) {
            LockProtectingWork lock = scope.protectingLock();
            if (lock != null && cleanUp && lock.loss().isPresent()) {
                ignored = true;
            } else if (lock != null) {
                requiredLocks.add(lock);
            }
            if (scope.hasCancellation(WorkCancellation::wasBegunByOtherThread)) {
                earlierCancels.add(scope.cancellation().whenReturned());
            }
            cleanUp |= scope.hasCancellation(cancel -> cancel.startedByCleanUp);
        }
        this.ignoresLoss = ignored;
        this.innermost = Objects.requireNonNullElse(WorkScope.innermostRunningScope(current), current);
        this.time = current.time();
    }

    /** Subscribe to this while a cancel can still roll the transaction back. */
    public Mono<Void> awaitCancelInTransit() {
        return ignoresLoss ? limit(Mono.when(earlierCancels)) : Mono.empty();
    }

    /** Reads the clock when it is called. The result fails with a {@link LockLostException} if a lease has ended. */
    public Mono<Void> failIfLost() {
        return LockProtectingWork.findFirstLoss(requiredLocks)
                .map(loss -> limit(innermost.cancellation().whenReturned()).then(Mono.<Void>error(loss)))
                .orElse(Mono.empty());
    }

    private Mono<Void> limit(Mono<Void> wait) {
        return wait.or(time.delayThenLeaveTimerThread(FinishingWork.CANCEL_IN_TRANSIT).then());
    }
}
