package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.LockProtectingWork;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;

import io.redislock.LocalHold;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.work.WorkScope;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.util.ClassUtils;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * Limits how long a lock waits for an unresponsive database to end a transaction. The limit equals the lock's expiry.
 * If a rollback takes longer, the lock stops waiting and can be released. If a commit takes longer, the lock is kept
 * and only a warning is logged, because the commit may still take effect.
 */
final class TransactionEndDeadline implements TransactionSynchronization {

    private static final AsyncLogger LOG = AsyncLogger.of(ReactiveRedisLocks.class);

    private final Disposable.Swap timer = Disposables.swap();
    private final AtomicReference<LocalHold.Stage> stage = new AtomicReference<>(LocalHold.Stage.WORK);
    private final Method method;
    private final String key;
    private final Duration expiry;
    private final TimeSource time;
    private final Runnable abandon;

    TransactionEndDeadline(Method method, WorkScope scope, Runnable abandon) {
        LockProtectingWork lock = scope.protectingLock();
        this.method = method;
        this.key = lock == null ? "" : lock.key();
        this.expiry = scope.expiryOptionOfLastLock();
        this.time = scope.time();
        this.abandon = abandon;
    }

    /**
     * Starts the timer that limits how long the release of the lock waits for the transaction to roll back. Call this
     * only when two things are certain: the transactional method has stopped or will never run, and this invocation of
     * it can no longer commit its writes.
     */
    void startRollbackTimer() {
        startTimer(LocalHold.Stage.ROLLBACK, () -> {
            warnOverdue("begun or rolled back", "It cannot commit, so the lock no longer waits for it.");
            abandon.run();
        });
    }

    LocalHold.Stage awaitedStage() {
        return timer.isDisposed() ? LocalHold.Stage.WORK : Objects.requireNonNull(stage.get());
    }

    void stopTimer() {
        timer.dispose();
    }

    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        startTimer(LocalHold.Stage.COMMIT,
                () -> warnOverdue("committed", "The commit may still take effect, so the lock is not released."));
        return Mono.empty();
    }

    /**
     * Starts the rollback timer. Spring also calls this method during a commit, but {@link #beforeCommit} has then
     * started the commit timer already, and the call has no effect.
     */
    @Override
    public Mono<Void> beforeCompletion() {
        startRollbackTimer();
        return Mono.empty();
    }

    /**
     * Stops the timer as soon as the database has ended the transaction. Waiting for the publisher's terminal signal
     * would not do, because a Kotlin {@code Flow} may send it much later, after its buffered elements.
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
        LOG.warn("The transaction of {} under the lock {} has not {} within {} ms. {} Check the database and its "
                + "connection pool.", ClassUtils.getQualifiedMethodName(method), WireText.shown(key), step,
                expiry.toMillis(), consequence);
    }
}
