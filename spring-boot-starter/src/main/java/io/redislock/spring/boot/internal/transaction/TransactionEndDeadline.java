package io.redislock.spring.boot.internal.transaction;

import io.redislock.LocalHold;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.LockProtectingWork;
import io.redislock.reactor.internal.work.WorkTracker;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.springframework.transaction.TransactionTimedOutException;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * The timers that limit the waits at the end of a transaction. {@link GuardedTransaction} explains what follows each.
 */
final class TransactionEndDeadline implements TransactionSynchronization {

    /** A rollback that takes longer is queued behind a statement, which may wait for a row of the caller. */
    private static final Duration PROMPT_ROLLBACK = Duration.ofSeconds(1);

    private final Disposable.Swap timer = Disposables.swap();
    private final Disposable.Swap slowRollbackTimer = Disposables.swap();
    private final AtomicReference<LocalHold.Stage> stage = new AtomicReference<>(LocalHold.Stage.WORK);
    private final Supplier<String> name;
    private final String key;
    private final Duration expiry;
    private final TimeSource time;
    private final Runnable abandon;

    TransactionEndDeadline(Supplier<String> name, EnclosingWork scope, Runnable abandon) {
        LockProtectingWork lock = scope.protectingLock();
        this.name = name;
        this.key = lock == null ? "" : lock.key();
        this.expiry = scope.expiryOptionOfLastLock();
        this.time = scope.time();
        this.abandon = abandon;
    }

    /**
     * Emits the error for the caller when the body has had its time to stop, not counting that of finishing work. That
     * time is a little less than the expiry, so that the rollback falls within it.
     */
    Mono<Throwable> whenBodyIsOverdue(WorkTracker body) {
        Duration limit = expiry.minus(expiry.dividedBy(10));
        return Mono.defer(() -> {
            boolean wasFinishing = body.hasFinishingWork();
            return time.delayThenLeaveTimerThread(limit).filter(tick -> !wasFinishing && !body.hasFinishingWork());
        }).repeat().next().map(tick -> new TransactionTimedOutException("The transaction of " + name.get()
                + " under the lock " + WireText.shown(key) + " is rolled back although its cancelled work has not "
                + "stopped within " + limit.toMillis() + " ms, and that work's further statements fail. A clean-up on "
                + "another connection must not update a row that the transaction has updated."));
    }

    void startSlowRollbackTimer(Runnable onSlow) {
        slowRollbackTimer.update(time.delayThenLeaveTimerThread(PROMPT_ROLLBACK).subscribe(tick -> onSlow.run()));
    }

    /** Call this only when the body has stopped or will never run, and this call of it can no longer commit. */
    void startRollbackTimer() {
        startTimer(LocalHold.Stage.ROLLBACK, () -> {
            warnOverdue("rolled back", "It cannot commit, so the lock no longer waits for it.");
            abandon.run();
        });
    }

    LocalHold.Stage awaitedStage() {
        return timer.isDisposed() ? LocalHold.Stage.WORK : Objects.requireNonNull(stage.get());
    }

    void stopTimer() {
        timer.dispose();
        slowRollbackTimer.dispose();
    }

    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        startTimer(LocalHold.Stage.COMMIT,
                () -> warnOverdue("committed", "The commit may still take effect, so the lock is not released."));
        return Mono.empty();
    }

    /** Spring also calls this during a commit. It then has no effect, because only the first timer counts. */
    @Override
    public Mono<Void> beforeCompletion() {
        startRollbackTimer();
        return Mono.empty();
    }

    /**
     * The publisher's terminal signal would come too late to stop the timer, because a Kotlin {@code Flow} sends it
     * only after its buffered elements.
     */
    @Override
    public Mono<Void> afterCompletion(int status) {
        stopTimer();
        return Mono.empty();
    }

    private void startTimer(LocalHold.Stage awaited, Runnable onOverdue) {
        if (stage.compareAndSet(LocalHold.Stage.WORK, awaited)) {
            timer.update(time.delayThenLeaveTimerThread(expiry).subscribe(tick -> onOverdue.run()));
        }
    }

    private void warnOverdue(String step, String consequence) {
        LOG.warn("The transaction of {} under the lock {} has not {} within {} ms. {} Check the database.",
                name.get(), WireText.shown(key), step, expiry.toMillis(), consequence);
    }
}
