package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.time.Time;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;

import io.redislock.LocalHold;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.work.Guard;
import io.redislock.reactor.internal.work.WorkScope;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.util.ClassUtils;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * Limits how long a lock waits for a silent database to end a transaction. One that can no longer commit is abandoned
 * after one expiry. A commit may still take effect, so it keeps the lock and is only reported.
 */
final class EndDeadline implements TransactionSynchronization {

    private static final Log LOG = Log.of(ReactiveRedisLocks.class);

    private final Disposable.Swap timer = Disposables.swap();
    private final AtomicReference<LocalHold.Stage> stage = new AtomicReference<>(LocalHold.Stage.WORK);
    private final Method method;
    private final String key;
    private final Duration expiry;
    private final Time time;
    private final Runnable abandon;

    EndDeadline(Method method, WorkScope scope, Runnable abandon) {
        Guard lock = scope.lock();
        this.method = method;
        this.key = lock == null ? "" : lock.key();
        this.expiry = scope.expiry();
        this.time = scope.time();
        this.abandon = abandon;
    }

    /** The body has stopped or will never run, and nothing it wrote can be committed here. */
    void awaitRollback() {
        start(LocalHold.Stage.ROLLBACK, () -> {
            warn("begun or rolled back", "It cannot commit, so the lock no longer waits for it.");
            abandon.run();
        });
    }

    LocalHold.Stage stage() {
        return timer.isDisposed() ? LocalHold.Stage.WORK : Objects.requireNonNull(stage.get());
    }

    void stop() {
        timer.dispose();
    }

    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        start(LocalHold.Stage.COMMIT,
                () -> warn("committed", "The commit may still take effect, so the lock is not released."));
        return Mono.empty();
    }

    /** A rollback, unless {@link #beforeCommit} came first. */
    @Override
    public Mono<Void> beforeCompletion() {
        awaitRollback();
        return Mono.empty();
    }

    /** The end of a {@code Flow} may be signalled much later, behind its buffered elements. */
    @Override
    public Mono<Void> afterCompletion(int status) {
        stop();
        return Mono.empty();
    }

    private void start(LocalHold.Stage awaited, Runnable overdue) {
        if (stage.compareAndSet(LocalHold.Stage.WORK, awaited)) {
            timer.update(time.pause(expiry).subscribe(tick -> overdue.run()));
        }
    }

    private void warn(String step, String consequence) {
        LOG.warn("The transaction of {} under the lock {} has not {} within {} ms. {} Check the database and its "
                + "connection pool.", ClassUtils.getQualifiedMethodName(method), WireText.shown(key), step,
                expiry.toMillis(), consequence);
    }
}
