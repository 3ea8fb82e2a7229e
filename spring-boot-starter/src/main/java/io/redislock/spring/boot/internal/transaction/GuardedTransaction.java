package io.redislock.spring.boot.internal.transaction;

import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.ActivityAwaitedAfterCancel;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

import io.redislock.LocalHold;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.work.WorkScope;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.reactivestreams.Subscription;
import org.springframework.transaction.TransactionTimedOutException;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.Disposable;
import reactor.core.publisher.BaseSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.FluxSink;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * One subscription to a transactional method that runs under a lock. It keeps the lock from being released until the
 * transaction has ended.
 *
 * <p><b>The problem.</b> When the caller cancels, Spring rolls the transaction back, and the lock must stay held until
 * that rollback has ended. But a cancelled publisher sends no further signal, so it does not report that end. Spring's
 * {@code afterCompletion} callback is not reliable either. Spring skips it if the transaction is still beginning at the
 * time of the cancel. Spring also skips it if a {@code REQUIRES_NEW} call has suspended the transaction.
 *
 * <p><b>The design.</b> This class puts one wrapper outside Spring's transaction advice, and another around the method.
 * The outer wrapper passes a cancel directly to the inner wrapper, which cancels the method and emits an error. Spring
 * sees only a method that fails, so it rolls back and signals the end as usual. If Spring has already begun to commit,
 * the cancel does not interrupt that commit.
 *
 * <pre>
 *   caller --- holdLockUntilTransactionEnds() --- Spring's advice --- wrapBodyToFailOnCancel() --- method
 *                     '---------------------------- cancel ----------------------------^
 * </pre>
 *
 * <p><b>The order of events.</b>
 * <ol>
 * <li>{@link #holdLockUntilTransactionEnds} defers the release of the lock, and subscribes to Spring's transaction.
 * <li>Spring begins the transaction, and calls the method through {@link #wrapBodyToFailOnCancel(Publisher,
 *     ContextView)}.
 * <li>The method completes, fails or is cancelled.
 * <li>After a cancel or a failure, the method's code may still be executing on another thread. It could send an SQL
 *     statement after the rollback, and the database would auto-commit that statement. So this object first waits for
 *     the code to stop. Synchronous code runs inside {@code subscribe()} on the method's publisher, so this object
 *     waits for that call to return. It also waits for the method's coroutines to end, and for any cancelled
 *     transactional calls inside the method.
 * <li>This object passes the method's completion or error on to Spring. After a cancel, it passes a
 *     {@link MethodCancelledError} instead.
 * <li>Spring commits or rolls back. Then {@link #cleanUpAndAllowLockRelease} lets the lock be released.
 * </ol>
 *
 * <p><b>An unresponsive database.</b> If a rollback takes longer than the lock's expiry, this object stops waiting and
 * lets the lock be released. It never stops waiting for a commit, because the commit could still take effect after the
 * release. {@link TransactionEndDeadline} keeps the timer.
 */
final class GuardedTransaction implements ActivityAwaitedAfterCancel {

    private static final AsyncLogger LOG = AsyncLogger.of(ReactiveRedisLocks.class);

    /**
     * The pause between the stop of a cancelled method and the rollback of its transaction. Another thread may still be
     * about to send one of the method's SQL statements. If the ROLLBACK reached the database first, that statement
     * would run outside the transaction and be auto-committed. There is no signal to wait for, so the pause is a safety
     * margin, long enough for the operating system to schedule that thread several times.
     */
    private static final Duration ROLLBACK_DELAY = Duration.ofMillis(50);

    /** The run of the transactional method itself, without the begin, commit or rollback around it. */
    private final CancellableTransactionBody body = new CancellableTransactionBody();
    private final Sinks.Empty<Void> endSignal = Sinks.empty();
    /** The transactional calls that this transactional method has made, and that have not ended yet. */
    private final Set<GuardedTransaction> children = ConcurrentHashMap.newKeySet();
    private final TimeSource time;
    private final FluxSink<Object> caller;
    private final @Nullable GuardedTransaction parent;
    /**
     * Spring's set of synchronization callbacks for the transaction that the caller is already in, or null if there is
     * none. Each transaction has its own set, so comparing this set with the method's shows whether the method has
     * joined the caller's transaction.
     */
    private final @Nullable Set<TransactionSynchronization> callerSynchronizations;
    private final Disposable scopeHold;
    private final TransactionEndDeadline deadline;
    /**
     * How far the transaction has progressed, which determines the effect of a cancel. The order of access prevents a
     * missed cancel in a race: the transaction sets this field before it checks for a cancel, and {@link #cancelBody}
     * records the cancel before it reads this field.
     */
    private volatile Phase phase = Phase.BEGINNING;
    private volatile @Nullable Throwable bodyFailure;
    private volatile boolean autoCommits;

    private enum Phase {
        /** Spring is still beginning the transaction. After a cancel in this phase, the method is never called. */
        BEGINNING,
        /**
         * The method has been called in a database transaction, and Spring has not yet seen it complete or fail. A
         * cancel in this phase prevents the commit.
         */
        CANCELLABLE,
        /**
         * A cancel can no longer prevent a commit. Either the method has ended and Spring is about to commit or roll
         * back, or there is no database transaction and each statement is auto-committed.
         */
        UNCANCELLABLE
    }

    private GuardedTransaction(Method method, WorkScope scope, FluxSink<Object> caller) {
        this.time = scope.time();
        this.caller = caller;
        this.parent = caller.contextView().getOrDefault(GuardedTransaction.class, null);
        this.callerSynchronizations = findSynchronizations(caller.contextView());
        this.deadline = new TransactionEndDeadline(method, scope, this::abandonRollbackWait);
        this.scopeHold = scope.deferRelease(this);
    }

    /**
     * Wraps the publisher that Spring's transaction advice returns, so that the lock stays held until the transaction
     * has ended. If the subscriber cancels, the wrapper cancels only the transactional method, and stays subscribed to
     * Spring's publisher. If that publisher were cancelled, it would not signal when the rollback has ended.
     */
    static Publisher<Object> holdLockUntilTransactionEnds(Publisher<Object> transaction, Method method,
            WorkScope scope) {
        return Flux.create(caller -> {
            if (!caller.isCancelled()) {
                new GuardedTransaction(method, scope, caller).subscribeToTransaction(transaction);
            }
        });
    }

    /**
     * Wraps a transactional method's publisher so that Spring sees a cancel as a failure, and rolls back. Returns the
     * publisher unchanged if the transaction is not under a lock.
     */
    static Publisher<Object> wrapBodyToFailOnCancel(Publisher<Object> method, ContextView context) {
        GuardedTransaction current = context.getOrDefault(GuardedTransaction.class, null);
        return current == null ? method : current.runBodyFailingOnCancel(method, context);
    }

    private void subscribeToTransaction(Publisher<Object> transaction) {
        if (parent != null) {
            parent.children.add(this);
        }
        caller.onCancel(this::cancelBody);
        try {
            transaction.subscribe(new CancelSurvivingRelaySubscriber());
        } catch (RuntimeException | Error fatal) {
            // The transaction manager has thrown a fatal error instead of signalling it. No onError or onComplete will
            // follow, so the cleanup that they would trigger is done here.
            cancelBody();
            cleanUpAndAllowLockRelease();
            throw fatal;
        }
    }

    /**
     * Cancels the transactional method. If the cancel is early enough to prevent a commit, also starts the timer that
     * limits how long the lock waits for the rollback.
     */
    private void cancelBody() {
        body.cancel();
        if (phase == Phase.BEGINNING) {
            deadline.startRollbackTimer();
        } else if (phase == Phase.CANCELLABLE) {
            // The lock is kept for the rollback, but only for a limited time. Start that timer as soon as the cancelled
            // method has stopped running. If the rollback must first wait for a nested transaction, that wait counts
            // toward the limit.
            body.awaitStopped().subscribe(null, null, deadline::startRollbackTimer);
        }
    }

    /**
     * Returns true only if both of these conditions hold:
     * <ul>
     * <li>The transactional method was cancelled. It does not matter whether the cancel came in time to prevent the
     *     commit.
     * <li>None of the method's writes can take effect after the transaction has ended. A method that runs without a
     *     database transaction, as with {@code NOT_SUPPORTED}, fails this condition, because each write is
     *     auto-committed whenever it arrives.
     * </ul>
     *
     * <p>The result matters when an operator revokes the lock, which cancels the method. If the result is true, the
     * library deletes the lock's key after the transaction has ended. Otherwise it normally leaves the key to expire,
     * because the next holder could start while code under the lock is still running or writing.
     */
    @Override
    public boolean wasToldToStop() {
        return body.isCancelled() && !autoCommits;
    }

    @Override
    public LocalHold.Stage stage() {
        return deadline.awaitedStage();
    }

    @Override
    public LocalHold.Stage stageWhileStopping() {
        return LocalHold.Stage.ROLLBACK;
    }

    private void cleanUpAndAllowLockRelease() {
        deadline.stopTimer();
        body.clearReferenceToEnclosingTracker();
        if (parent != null) {
            parent.children.remove(this);
        }
        endSignal.tryEmitEmpty();
        scopeHold.dispose();
    }

    /**
     * Stops waiting for a rollback that the database has not completed in time, so that the lock can be released. The
     * caller gets an error if it is still subscribed. If transactional calls are nested, that error goes to the caller
     * of the outermost one. Spring still completes the rollback if the database replies later.
     */
    private void abandonRollbackWait() {
        scopeHold.dispose();
        cancelAndFailOutermostCall(Objects.requireNonNullElseGet(bodyFailure,
                () -> new TransactionTimedOutException("A rollback took longer than the expiry of its lock")));
    }

    /**
     * Cancels the outermost of the nested transactional calls, and signals the failure to that call's caller. This is
     * used when the database has not completed a rollback in time. Failing only the inner call would let an enclosing
     * method catch the failure and continue on the connection that has stopped responding.
     */
    private void cancelAndFailOutermostCall(Throwable failure) {
        if (parent != null && callerSynchronizations != null) {
            parent.cancelAndFailOutermostCall(failure);
        } else if (!body.isCancelled()) {
            cancelBody();
            caller.error(failure);
        }
    }

    /**
     * Runs the transactional method. Spring ends the transaction as soon as it sees the method complete or fail, so
     * that signal is held back until two things are true:
     * <ul>
     * <li>The method has really stopped running, if it was cancelled or has failed.
     * <li>All cancelled transactions that are nested in it have ended.
     * </ul>
     * After a cancel, Spring gets an error, so that it rolls back.
     */
    private Flux<Object> runBodyFailingOnCancel(Publisher<Object> method, ContextView context) {
        Set<TransactionSynchronization> synchronizations = findSynchronizations(context);
        boolean joined = synchronizations == callerSynchronizations;
        // Find out whether the method runs in a real database transaction, which Spring's API names an "actual" one.
        // With NOT_SUPPORTED, for example, there is none, and the database auto-commits each statement. In that case,
        // record that a cancel cannot prevent the method's writes from being committed.
        boolean actual = synchronizations != null && context.get(TransactionContext.class).isActualTransactionActive();
        autoCommits = !actual;
        phase = actual ? Phase.CANCELLABLE : Phase.UNCANCELLABLE;
        Mono<Object> outcome = awaitBodyStopped()
                .then(awaitCancelledNestedCalls())
                .then(Mono.defer(() -> joined ? finishJoinedCallFailingIfCancelled(actual)
                        : watchCompletionOrFailIfCancelled(context, actual)));
        return body.runAndCompleteOnCancel(method)
                .onErrorResume(failure -> {
                    bodyFailure = failure;
                    // hide() turns off a Reactor shortcut in which then() would throw a fatal error, such as a
                    // LinkageError, instead of passing it to onError.
                    return outcome.then(Mono.error(failure).hide());
                })
                .concatWith(outcome);
    }

    /**
     * Waits until a cancelled or failed method has really stopped running. Completes at once if the method has
     * completed normally.
     */
    private Mono<Void> awaitBodyStopped() {
        return Mono.defer(() -> body.isCancelled() || bodyFailure != null ? body.awaitStopped() : Mono.empty());
    }

    /**
     * Waits for nested transactional calls to end: all of them if this call was cancelled, otherwise only the cancelled
     * ones. An inner transaction must end before the outer one, because they share a mutable
     * {@code TransactionContext}.
     */
    private Mono<Void> awaitCancelledNestedCalls() {
        return Mono.defer(() -> Mono.when(children.stream()
                .filter(child -> body.isCancelled() || child.body.isCancelled())
                .map(child -> child.endSignal.asMono())
                .toList()));
    }

    /**
     * Handles the end of a transactional method that has no transaction of its own. The method has either joined its
     * caller's transaction, or run without any transaction.
     *
     * <p>If the method was cancelled, the returned {@code Mono} fails, so that Spring does not treat the method as
     * successful. The caller's transaction stays open despite that failure, because Spring ends a transaction only in
     * the call that began it. With {@code NESTED} propagation, Spring may roll back to the savepoint that it set before
     * the method.
     */
    private Mono<Object> finishJoinedCallFailingIfCancelled(boolean actual) {
        if (actual && bodyFailure != null) {
            deadline.startRollbackTimer();
        }
        return body.isCancelled() ? Mono.error(new MethodCancelledError()) : Mono.empty();
    }

    /**
     * Handles the end of a transactional method that has not joined its caller's transaction. Normally Spring has
     * begun a new transaction for the method, and waits for the returned {@code Mono} before it commits or rolls back.
     * If the method was cancelled, the {@code Mono} fails, so that Spring rolls back. Otherwise the {@code Mono} is
     * empty, and the method's own result decides between commit and rollback.
     */
    private Mono<Object> watchCompletionOrFailIfCancelled(ContextView context, boolean actual) {
        phase = Phase.UNCANCELLABLE;
        Set<TransactionSynchronization> synchronizations = findSynchronizations(context);
        if (synchronizations == null) {
            // Spring manages no transaction for this call, so it will not commit. There is thus no need to watch for a
            // slow commit, or to prevent a commit after a cancel.
            return finishJoinedCallFailingIfCancelled(false);
        }
        if (body.isCancelled()) {
            // A cancelled method must not be committed, whatever its rollback rules say.
            synchronizations.add(new CancelledMethodCommitVeto());
            return emitErrorToTriggerRollback(context, actual);
        }
        // Spring commits or rolls back next, and the lock stays held until the database has replied. Register a
        // callback that times this step, in case the database hangs. If a rollback takes too long, the lock is released
        // anyway. If a commit takes too long, the lock is kept and a warning is logged.
        if (actual) {
            synchronizations.add(deadline);
        }
        return Mono.empty();
    }

    private Mono<Object> emitErrorToTriggerRollback(ContextView context, boolean actual) {
        if (actual) {
            deadline.startRollbackTimer();
        }
        // The method was cancelled, but another thread may still be about to send one of its SQL writes. If the
        // ROLLBACK reached the database first, that write would run outside the transaction and be auto-committed. So
        // pause before the rollback, to let the write arrive first.
        boolean delayed = mayCancelledMethodStillWrite(context) && !willCallerTransactionResume();
        Mono<Void> delay = delayed ? time.delayThenLeaveTimerThread(ROLLBACK_DELAY).then() : Mono.empty();
        return delay.then(Mono.error(new MethodCancelledError()));
    }

    /**
     * Returns whether another thread may still be about to send a write for the cancelled method. That is possible if
     * the method had not finished and its transaction is not read-only.
     */
    private boolean mayCancelledMethodStillWrite(ContextView context) {
        return body.isUnfinished() && !context.get(TransactionContext.class).isCurrentTransactionReadOnly();
    }

    /**
     * Returns whether an outer transaction is suspended for this one, and will continue afterwards. An example is a
     * {@code REQUIRES_NEW} method that times out, after which its caller runs a fallback.
     *
     * <p>In that case, the inner transaction must roll back without delay. The fallback needs the outer transaction's
     * connection at once, and Spring restores that connection only after the inner rollback.
     */
    private boolean willCallerTransactionResume() {
        return callerSynchronizations != null && (parent == null || !parent.body.isCancelled());
    }

    private static @Nullable Set<TransactionSynchronization> findSynchronizations(ContextView context) {
        TransactionContext transaction = context.getOrDefault(TransactionContext.class, null);
        return transaction == null ? null : transaction.getSynchronizations();
    }

    /**
     * Subscribes to Spring's transaction on the caller's behalf. It relays signals and demand, but stays subscribed
     * after the caller has cancelled, in order to see the end of the transaction.
     */
    private final class CancelSurvivingRelaySubscriber extends BaseSubscriber<Object> {

        private final Context context =
                Context.of(caller.contextView()).put(GuardedTransaction.class, GuardedTransaction.this);

        @Override
        public Context currentContext() {
            return context;
        }

        @Override
        protected void hookOnSubscribe(Subscription subscription) {
            caller.onRequest(demand -> {
                if (demand > 0) {
                    request(demand);
                }
            });
            // A caller that has cancelled requests no more elements, but a Kotlin Flow signals its end only after it
            // has delivered its buffered elements. They are all requested here, so that the end is still seen.
            body.doOnCancel(this::requestUnbounded);
        }

        @Override
        protected void hookOnNext(Object value) {
            caller.next(value);
        }

        @Override
        protected void hookOnComplete() {
            cleanUpAndAllowLockRelease();
            caller.complete();
        }

        @Override
        protected void hookOnError(Throwable failure) {
            cleanUpAndAllowLockRelease();
            if (!body.isCancelled()) {
                caller.error(failure);
            } else if (!(failure instanceof MethodCancelledError)) {
                LOG.warn("A transaction under a lock failed after it was cancelled", failure);
            }
        }
    }

    /**
     * A transaction callback that prevents Spring from committing a cancelled method. Under a lock, the library reports
     * a cancel to Spring as an error from the method, so that Spring rolls back. But with {@code noRollbackFor =
     * Throwable.class}, Spring commits even after an error, and would save the method's half-finished work. This
     * callback makes that commit fail.
     */
    private static final class CancelledMethodCommitVeto implements TransactionSynchronization {

        @Override
        public Mono<Void> beforeCommit(boolean readOnly) {
            return Mono.error(new MethodCancelledError());
        }
    }

    /**
     * The failure that Spring sees in place of a cancel, and that makes it roll back. It is an {@code Error} so that
     * {@code noRollbackFor} rules for exceptions do not match it. It never reaches the caller.
     */
    private static final class MethodCancelledError extends Error {

        private static final long serialVersionUID = 1L;

        MethodCancelledError() {
            super("The transactional method was cancelled", null, false, false);
        }
    }
}
