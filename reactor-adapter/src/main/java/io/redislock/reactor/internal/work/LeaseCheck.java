package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import io.redislock.reactor.internal.time.TimeSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * Applies the {@link CommitRule} to the locks around a reactive transaction. Create it when the transaction begins.
 *
 * <p><b>The problem.</b> A loss cancels the work, and the cancel rolls its transactions back. But after a pause of the
 * process, all timers and replies are due at once, so the work can reach its commit before the cancel arrives.
 *
 * <p><b>The rule.</b> A transaction commits only if none of the locks around it has <i>lapsed</i>. A lock lapses when
 * it is lost, unless the loss is due to closing. Closing releases a key only after its transactions have ended, so that
 * lock lapses at its deadline.
 *
 * <p><b>Clean-ups.</b> If a lock of the cancelled work has lapsed before its clean-up begins, that clean-up needs none
 * of the work's locks, because nested locks are often lost a moment apart. It still needs the locks that it acquires
 * itself. Only the cancel of the innermost running work makes a clean-up, because finishing work does not stop when the
 * work around it is cancelled. The announcement of the loss would be the wrong test, since the work goes on until the
 * cancel.
 *
 * <p><b>Waiting for the cancel.</b> A cancel takes time, and runs the application's handlers on its way. A transaction
 * waits for it in three cases. Each wait is limited, because a handler may block on its transaction, and a cancel does
 * not reach every transaction.
 * <ul>
 * <li>The work can begin a transaction on another thread meanwhile, which looks like a clean-up. It is rolled back if
 *     the cancel then reaches it.
 * <li>So is a transaction under a closed lock, whose body may have ended halfway because it has seen the loss. If it
 *     began before the cancel, it waits for the whole limit, since {@code block()} and {@code asFlow()} pass a cancel
 *     on only after that has returned.
 * <li>A failed check waits so that the work ends as after any other loss, and its error handlers do not run in place of
 *     its clean-up.
 * </ul>
 */
public final class LeaseCheck {

    private final List<EnclosingLock> required;
    private final List<EnclosingLock> waived;
    private final WorkScope innermost;
    private final TimeSource time;

    public LeaseCheck(WorkScope current) {
        List<EnclosingLock> ofCancelledWork = findLocks(findCancelledWork(current));
        this.waived = ofCancelledWork.stream().anyMatch(EnclosingLock::hasLapsed) ? ofCancelledWork : List.of();
        this.required = findLocks(current);
        required.removeIf(lock -> waived.stream().anyMatch(other -> other.scope == lock.scope));
        this.innermost = Objects.requireNonNullElse(WorkScope.innermostRunningScope(current), current);
        this.time = current.time();
    }

    /** Returns the work after which a transaction in this scope cleans up, or {@code null} if it is no clean-up. */
    private static @Nullable WorkScope findCancelledWork(WorkScope current) {
        if (current.isCleaningUp()) {
            return current;
        }
        WorkScope scope = current;
        while (scope != null && !scope.wasStartedByCleanUp()) {
            scope = scope.outer();
        }
        return scope == null ? null : scope.outer();
    }

    private static List<EnclosingLock> findLocks(@Nullable WorkScope innermost) {
        List<EnclosingLock> locks = new ArrayList<>();
        for (WorkScope scope = innermost; scope != null; scope = scope.outer()) {
            LockProtectingWork lock = scope.protectingLock();
            if (lock != null) {
                locks.add(new EnclosingLock(scope, lock, scope.isCancelled(), scope.isBeingCancelledByThisThread()));
            }
        }
        return locks;
    }

    /**
     * Call this when the body has ended, while a cancel can still roll the transaction back. Returns {@code null} if
     * there is nothing to wait for.
     */
    public @Nullable Mono<Void> awaitCancelInTransit() {
        List<Mono<Void>> cancels = new ArrayList<>(0);
        for (EnclosingLock lock : waived) {
            if (lock.wasCancelled) {
                cancels.add(lock.whenCancelReturned());
            }
        }
        for (EnclosingLock lock : required) {
            if (lock.scope.isKeptAfterClose()) {
                cancels.add(lock.wasCancelled ? lock.whenCancelReturned() : Mono.never());
            }
        }
        return cancels.isEmpty() ? null : limit(Mono.when(cancels));
    }

    /** Reads the clock when it is called. The result fails with a {@link LockLostException} if a lock has lapsed. */
    public Mono<Void> failIfLapsed() {
        return CommitRule
                .failIfVetoed(required.stream().filter(EnclosingLock::hasLapsed).map(EnclosingLock::lock).toList())
                .onErrorResume(loss -> limit(innermost.whenCancelReturned()).then(Mono.error(loss)));
    }

    private Mono<Void> limit(Mono<Void> wait) {
        return wait.or(time.delayThenLeaveTimerThread(Reprieve.CANCEL_IN_TRANSIT).then());
    }

    /**
     * @param wasCancelled whether the cancel of the lock's work had begun before the transaction
     * @param beganInCancel whether that cancel has begun the transaction, and so may be blocking on it
     */
    private record EnclosingLock(WorkScope scope, LockProtectingWork lock, boolean wasCancelled,
            boolean beganInCancel) {

        boolean hasLapsed() {
            return lock.loss().isPresent() && !scope.isKeptAfterClose();
        }

        Mono<Void> whenCancelReturned() {
            return beganInCancel ? Mono.empty() : scope.whenCancelReturned();
        }
    }
}
