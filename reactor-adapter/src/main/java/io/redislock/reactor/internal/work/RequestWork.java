package io.redislock.reactor.internal.work;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * The locked work of one HTTP request. The starter puts an instance into the Reactor context of every request.
 *
 * <p><b>The problem.</b> A server cancels a request when its client leaves. That would stop a payment between the
 * charge and the receipt, and release the lock for the client's retry. Shielding the work alone is not enough, because
 * the cancel would then hit whatever follows it, such as a second lock or an enclosing transaction's last statement.
 *
 * <p><b>The design.</b> {@link #isAwaited} says which work is <i>awaited</i>. If such work is running when the client
 * leaves, the cancel is withheld, and the whole request goes on. The cancel follows after one expiry, or when the
 * response is about to be written. It follows sooner if no awaited work is running, and:
 * <ul>
 * <li>work that is not awaited is running, because it may never end; or
 * <li>a call is being held back. A request that locks one item after another would run until the limit, and be cut
 *     halfway after all. So after a grace period, its new calls wait for the cancel.
 * </ul>
 * A call is only ever delayed, and never refused. A background job may have inherited the context, and the cancel does
 * not reach that job.
 *
 * <p>No application code runs under this object's monitor.
 */
public final class RequestWork {

    /** How long new calls are admitted after the first work has ended without a client. */
    private static final Duration GRACE_PERIOD = Duration.ofSeconds(5);
    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.RedisLock");

    private final boolean awaitsWork;
    private final boolean reading;
    private final @Nullable RequestLoop loop;
    private RequestListener listener = RequestListener.NONE;
    private volatile BooleanSupplier inHandler = () -> false;
    private volatile boolean calledLock;
    private volatile boolean begun;
    private volatile boolean ended;
    @GuardedBy("this")
    private final List<Entry> running = new ArrayList<>();
    private final Disposable.Swap responseBody = Disposables.swap();
    /** Set once, under the monitor. */
    private volatile @Nullable Disconnect disconnect;

    /**
     * @param awaitsWork whether a disconnect waits for the work of this request
     * @param reading whether it is a GET or a HEAD
     * @param loop {@code null} if the server does not run on Netty
     */
    public RequestWork(boolean awaitsWork, boolean reading, @Nullable RequestLoop loop) {
        this.loop = loop;
        this.awaitsWork = awaitsWork;
        this.reading = reading;
    }

    public static @Nullable RequestWork of(ContextView context) {
        return context.getOrDefault(RequestWork.class, null);
    }

    public Context addToContext(Context server) {
        return server.put(RequestWork.class, this);
    }

    /** Call this before the request is subscribed to. */
    public void setListener(RequestListener server) {
        listener = server;
    }

    /** Sets the check that tells whether a handler has the request now, and not a filter. */
    public void setHandlerCheck(BooleanSupplier isInHandler) {
        inHandler = isInHandler;
    }

    public boolean hasCalledLock() {
        return calledLock;
    }

    /** Whether the request has been given a lock, so that repeating it could repeat what it has done. */
    public boolean hasBegun() {
        return begun;
    }

    /** Whether the server is done with the request, although its work may still be running. */
    private boolean isAbandoned() {
        return ended || disconnect != null;
    }

    // ---- the server's side -----------------------------------------------------------------------------------------

    /**
     * @param streaming whether the response is a stream or a WebSocket, which a GET does not wait for
     * @param cancel cancels the request. It runs now, later on any thread, or never if the request ends first.
     */
    public void onDisconnect(boolean streaming, Runnable cancel) {
        Entry longest;
        Disconnect left;
        synchronized (this) {
            if (disconnect != null) {
                return;
            }
            longest = running.stream().filter(entry -> entry.awaited && !(reading && streaming))
                    .max(Comparator.comparing(entry -> entry.expiry)).orElse(null);
            left = longest == null ? new Disconnect(null, Duration.ZERO) : new Disconnect(cancel, longest.expiry);
            disconnect = left;
        }
        if (longest == null) {
            left.passOn(cancel);
        } else {
            left.deadline.update(longest.time.delayThenLeaveTimerThread(left.limit)
                    .subscribe(tick -> cancelAtLimit(left), timerShutDown -> stopWaiting()));
        }
    }

    /** Passes the cancel on if it is being withheld. */
    public void stopWaiting() {
        cancelIf(() -> true);
    }

    /** Says that the response is being written. That matters only at a disconnect, and afterwards. */
    public void onCommit() {
        responseBody.dispose();
    }

    /** Call this when the request has completed or failed. */
    public void onEnd() {
        ended = true;
        Disconnect left = disconnect;
        if (left != null && takeCancel(left, () -> true) != null) {
            left.settle();
        }
    }

    // ---- the locks' side -------------------------------------------------------------------------------------------

    /** Holds back a call that comes after the grace period. Call this on the subscribing thread. */
    public static <T> Mono<T> admit(ContextView context, TimeSource time, Mono<T> acquisition) {
        RequestWork request = of(context);
        if (request == null) {
            return acquisition;
        }
        request.onLockCall();
        Disconnect left = request.disconnect;
        if (left == null) {
            return acquisition;
        }
        CallContext call = CallContext.of(context);
        if (call.isInsideRunningWork() || call.hasAdmissionPriority() || !request.tryHoldBack(left)) {
            return acquisition;
        }
        request.cancelIfDue();
        // An operator that is busy, such as flatMap, passes the cancel on later. The acquisition follows in flatMap()
        // because then() could drop the acquired lock when a cancellation races with it.
        return left.settled.asMono().then(time.delayThenLeaveTimerThread(FinishingWork.CANCEL_IN_TRANSIT))
                .flatMap(tick -> acquisition);
    }

    private void onLockCall() {
        if (loop != null) {
            loop.onLockCall();
        }
        if (!calledLock) {
            calledLock = true;
            listener.onFirstLockCall();
        }
    }

    private synchronized boolean tryHoldBack(Disconnect left) {
        boolean late = left.cancel != null && left.grace != null && left.grace.get().isNegative()
                && !isUnscopedWorkRunning();
        left.holdsBackCall |= late;
        return late;
    }

    /**
     * Returns the loop to offer the outcome of a release to, or {@code null}. A nested call has none, because its
     * enclosing lock would be held while the result waits there.
     */
    public static @Nullable RequestLoop findLoopForResult(ContextView caller) {
        RequestWork request = of(caller);
        RequestLoop loop = request == null || request.isAbandoned() ? null : request.loop;
        return WorkScope.current(caller) == null ? loop : null;
    }

    /** Call this on the thread on which work has ended, which need not be the one that releases its lock. */
    public static void onWorkEnded(ContextView caller) {
        RequestWork request = of(caller);
        if (request != null && request.loop != null) {
            request.loop.onWorkEnded();
        }
    }

    /** Call this before a single result is emitted. */
    public static void onResult(ContextView caller, Object result) {
        RequestWork request = of(caller);
        if (request != null && request.isAbandoned()) {
            request.listener.onLateResult(result);
        }
    }

    /**
     * Drops what work has emitted, in a request or outside one.
     *
     * @param ofStream whether the work may emit more
     */
    public static void discard(Context caller, @Nullable Object value, boolean ofStream) {
        RequestWork request = of(caller);
        if (value != null) {
            (request != null && request.isAbandoned() ? request.listener : RequestListener.NONE)
                    .onDropped(value, ofStream, () -> Operators.onDiscard(value, caller));
        }
    }

    /** Records a handle whose use the library cannot see. */
    public void markBegun() {
        begun = true;
        if (loop != null) {
            loop.onOutermostLockGranted();
        }
    }

    /**
     * Records work from its start until the result is disposed.
     *
     * @param scope {@code null} for the work of Reactor's {@code usingWhen}, and for a response body
     */
    public Disposable track(String key, Duration expiry, TimeSource time, LockOptions options, boolean singleResult,
            @Nullable WorkScope scope) {
        begun = true;
        if (loop != null && (scope == null || scope.outer() == null)) {
            loop.onOutermostLockGranted();
        }
        if (!awaitsWork) {
            return Disposables.disposed();
        }
        Entry entry = new Entry(key, expiry, time, isAwaited(options, singleResult, scope), scope);
        synchronized (this) {
            running.add(entry);
        }
        return entry;
    }

    /**
     * A stream may never end. Clients abandon a GET all the time, and waiting for three more kinds of work would do
     * harm there: a read lock keeps writers out, a call that skips a busy key would answer the client's next request
     * with nothing, and a filter's lock may enclose an endless response.
     */
    private boolean isAwaited(LockOptions options, boolean singleResult, @Nullable WorkScope scope) {
        return singleResult && !options.isStopOnCancel() && (!reading
                || !options.isReadLock() && (scope == null || !scope.skipsIfBusy()) && inHandler.getAsBoolean());
    }

    /** Records a locked handler's body with a single value, which is work until the response has that value. */
    public void trackUntilCommit(WorkScope handler, LockOptions options) {
        LockProtectingWork lock = Objects.requireNonNull(handler.protectingLock(), "running");
        responseBody.update(track(lock.key(), options.expiry(), handler.time(), options,
                isAwaited(options, true, handler), null));
    }

    /**
     * Returns {@code null} if tracked work may start now. Otherwise the cancel may be on its way to that work on
     * another thread, and the result emits when it has arrived.
     */
    @Nullable Mono<Boolean> cancelInTransit() {
        Disconnect left = disconnect;
        if (left == null || !awaitsWork) {
            return null;
        }
        cancelIfDue();
        synchronized (this) {
            return left.cancel == null ? left.settled.asMono() : null;
        }
    }

    private void untrack(Entry entry) {
        synchronized (this) {
            Disconnect left = disconnect;
            if (!running.remove(entry) || left == null) {
                return;
            }
            if (left.grace == null && entry.awaited && !entry.nested && !isUnscopedWorkRunning()) {
                left.grace = entry.time.startCountdown(Collections.min(List.of(GRACE_PERIOD, left.limit.dividedBy(2))));
            }
        }
        cancelIfDue();
    }

    // ---- cancelling ------------------------------------------------------------------------------------------------

    /** Any call of the request may be nested in work that has no scope. */
    private synchronized boolean isUnscopedWorkRunning() {
        return running.stream().anyMatch(entry -> entry.scope == null);
    }

    private synchronized boolean isCancelDue() {
        return running.stream().noneMatch(entry -> entry.awaited)
                && (!running.isEmpty() || Objects.requireNonNull(disconnect, "left").holdsBackCall);
    }

    private void cancelIfDue() {
        cancelIf(this::isCancelDue);
    }

    private void cancelAtLimit(Disconnect left) {
        List<Entry> unfinished;
        synchronized (this) {
            unfinished = left.cancel == null ? List.of() : List.copyOf(running);
        }
        unfinished.stream()
                .filter(entry -> entry.awaited && (entry.scope == null || !entry.scope.isRunningWithFinishOnCancel()))
                .findFirst().ifPresent(entry -> LOG.warn("The work under the lock {} is cancelled, because its client "
                        + "left {} ms ago. To let such work finish, raise the lock's expiry. To stop it as soon as "
                        + "its client leaves, set stopOnCancel", WireText.shown(entry.key), left.limit.toMillis()));
        stopWaiting();
    }

    private void cancelIf(BooleanSupplier due) {
        Disconnect left = disconnect;
        Runnable cancel = left == null ? null : takeCancel(left, due);
        if (left != null && cancel != null) {
            left.passOn(cancel);
        }
    }

    private synchronized @Nullable Runnable takeCancel(Disconnect left, BooleanSupplier due) {
        Runnable cancel = left.cancel;
        if (cancel == null || !due.getAsBoolean()) {
            return null;
        }
        left.cancel = null;
        return cancel;
    }

    /** The fields that can change are guarded by the request's monitor. */
    private static final class Disconnect {

        final Duration limit;
        final Disposable.Swap deadline = Disposables.swap();
        /** Emits when the cancel has been passed on, or the request has ended without it. */
        final Sinks.One<Boolean> settled = Sinks.one();
        /** Present only while it is withheld. */
        @Nullable Runnable cancel;
        @Nullable Supplier<Duration> grace;
        boolean holdsBackCall;

        Disconnect(@Nullable Runnable cancel, Duration limit) {
            this.cancel = cancel;
            this.limit = limit;
        }

        void passOn(Runnable taken) {
            try {
                taken.run();
            } finally {
                settle();
            }
        }

        void settle() {
            deadline.dispose();
            settled.tryEmitValue(true);
        }
    }

    private final class Entry implements Disposable {

        final String key;
        final Duration expiry;
        final TimeSource time;
        final boolean awaited;
        final @Nullable WorkScope scope;
        final boolean nested;

        Entry(String key, Duration expiry, TimeSource time, boolean awaited, @Nullable WorkScope scope) {
            this.key = key;
            this.expiry = expiry;
            this.time = time;
            this.awaited = awaited;
            this.scope = scope;
            this.nested = scope != null && scope.outer() != null;
        }

        @Override
        public void dispose() {
            untrack(this);
        }
    }
}
