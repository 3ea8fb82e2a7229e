package io.redislock.reactor.internal.work;

import io.redislock.internal.protocol.WireText;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/** Work with {@code finishOnCancel} that has begun, as seen by a transaction that waits for it. */
public final class FinishingWork {

    /**
     * The pause between the cancel of work and the end of its transaction. Another thread may still be about to send
     * one of the work's statements. There is no signal to wait for, so the pause is a safety margin, long enough for
     * the operating system to schedule that thread several times.
     */
    public static final Duration LATE_STATEMENT_MARGIN = Duration.ofMillis(50);

    private final WorkScope scope;
    private final BooleanSupplier cancelled;
    private final AtomicBoolean reported = new AtomicBoolean();
    private volatile boolean detached;

    FinishingWork(WorkScope scope, BooleanSupplier cancelled) {
        this.scope = scope;
        this.cancelled = cancelled;
    }

    WorkScope scope() {
        return scope;
    }

    boolean isCancelled() {
        return cancelled.getAsBoolean();
    }

    boolean mayBeCancelled() {
        return !detached || isCancelled();
    }

    Mono<?> newCancelDeadline() {
        return scope.time().delayThenLeaveTimerThread(Reprieve.CANCEL_IN_TRANSIT).cache();
    }

    /** Completes only if no cancel has arrived in time. */
    Mono<Void> whenFoundDetached(Mono<?> deadline) {
        return deadline.flatMap(tick -> {
            detached = true;
            return isCancelled() ? Mono.never() : Mono.empty();
        });
    }

    /** Work that ends its caller's transaction through the transaction manager must not wait for itself. */
    boolean encloses(ContextView waiter) {
        WorkScope inner = WorkScope.current(waiter);
        while (inner != null && inner != scope) {
            inner = inner.outer();
        }
        return inner != null;
    }

    /** A loss cancels the work, but does not always end it: a nested blocking function may ignore its interrupt. */
    Mono<Void> awaitEndOrLoss(Mono<Void> end) {
        List<LockProtectingWork> locks = scope.ownAndEnclosingLocks();
        Mono<Void> loss = Flux.merge(locks.stream().map(LockProtectingWork::lost).toList()).onErrorComplete()
                .concatWith(Mono.never()).next().then();
        return end.or(loss).then(Mono.defer(() -> locks.stream().anyMatch(lock -> lock.loss().isPresent())
                ? scope.time().delayThenLeaveTimerThread(LATE_STATEMENT_MARGIN).then() : Mono.empty()));
    }

    /** Several waits for the same work, as in nested transactional calls, share one warning. */
    static Mono<Void> warnIfOverdue(List<FinishingWork> awaited, Mono<Void> wait) {
        if (awaited.isEmpty()) {
            return wait;
        }
        WorkScope first = awaited.get(0).scope;
        Duration expiry = first.expiryOptionOfLastLock();
        return Mono.using(() -> first.time().delayThenLeaveTimerThread(expiry).subscribe(tick -> awaited.stream()
                        .filter(work -> work.scope.isRunning()).findFirst().ifPresent(work -> work.warnOnce(expiry))),
                timer -> wait, Disposable::dispose);
    }

    private void warnOnce(Duration waited) {
        LockProtectingWork lock = scope.protectingLock();
        if (lock != null && reported.compareAndSet(false, true)) {
            LOG.warn("A transaction has waited {} ms for the work under the lock {}, which finishes despite its "
                    + "cancel. Set timeouts in that work's own clients. If it is safe to stop halfway, give it "
                    + "stopOnCancel instead.", waited.toMillis(), WireText.shown(lock.key()));
        }
    }
}
