package io.redislock.spring.boot.internal.web;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.Reprieve;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * The locked work of one HTTP request, which decides when a disconnect cancels that request.
 *
 * <p><b>The problem.</b> A server cancels a request when its client leaves. That would stop a payment between the
 * charge and the receipt, and release the lock for the client's retry. Shielding the work alone is not enough, because
 * the cancel would then hit whatever follows it, such as a second lock or an enclosing transaction's last statement.
 *
 * <p><b>The design.</b> {@link DisconnectRule} says which work is <i>awaited</i>. If such work is running when the
 * client leaves, the cancel is withheld, and the whole request goes on. The cancel is passed on when the response is
 * about to be written, or at the latest after the longest expiry of that work's locks. While no awaited work is
 * running, it is also passed on if:
 * <ul>
 * <li>work that is not awaited is running, because it may never end; or
 * <li>a call is being held back. New calls are held back after a grace period. Otherwise a request that locks one item
 *     after another would run until the time limit, and be cancelled in the middle of an item.
 * </ul>
 * A call is only ever delayed, and never refused. It may belong to a background job that has inherited the request's
 * context, and must go on after the cancel.
 *
 * <p>No application code runs under this object's monitor.
 */
final class RequestWork {

    /** How long new calls are still admitted after a disconnect, counted from when the first awaited work ends. */
    private static final Duration GRACE_PERIOD = Duration.ofSeconds(5);

    private volatile boolean ended;
    @GuardedBy("this")
    private final List<Entry> running = new ArrayList<>();
    /** Set once, under the monitor. */
    private volatile @Nullable Disconnect disconnect;

    /** Whether the server is done with the request, although its work may still be running. */
    boolean isAbandoned() {
        return ended || disconnect != null;
    }

    Duration timeSinceDisconnect() {
        Disconnect left = disconnect;
        return left == null ? Duration.ZERO : Duration.ofNanos(System.nanoTime() - left.atNanos);
    }

    // ---- the server's side -----------------------------------------------------------------------------------------

    /**
     * @param mayWait whether the cancel may be withheld at all
     * @param cancel cancels the request. It runs now, later on any thread, or never if the request ends first.
     */
    void onDisconnect(boolean mayWait, Runnable cancel) {
        Entry longest;
        Disconnect left;
        synchronized (this) {
            if (disconnect != null) {
                return;
            }
            longest = running.stream().filter(entry -> entry.awaited && mayWait && !ended)
                    .max(Comparator.comparing(entry -> entry.work.expiry())).orElse(null);
            left = longest == null ? new Disconnect(null, Duration.ZERO)
                    : new Disconnect(cancel, longest.work.expiry());
            disconnect = left;
        }
        if (longest == null) {
            left.passOn(cancel);
        } else {
            left.deadline.update(longest.work.time().delayThenLeaveTimerThread(left.limit)
                    .subscribe(tick -> cancelAtLimit(left), timerShutDown -> stopWaiting()));
        }
    }

    /** Passes the cancel on if it is being withheld. */
    void stopWaiting() {
        cancelIf(() -> true);
    }

    /** Call this when the request has completed or failed. */
    void onEnd() {
        ended = true;
        Disconnect left = disconnect;
        if (left != null && takeCancel(left, () -> true) != null) {
            left.settle();
        }
    }

    // ---- the locks' side -------------------------------------------------------------------------------------------

    /** Holds back a call that comes after the grace period. Call this on the subscribing thread. */
    <T> Mono<T> admit(ContextView context, TimeSource time, Mono<T> acquisition) {
        Disconnect left = disconnect;
        if (left == null) {
            return acquisition;
        }
        CallContext call = CallContext.of(context);
        if (call.isInsideRunningWork() || call.hasAdmissionPriority() || !tryHoldBack(left)) {
            return acquisition;
        }
        cancelIfDue();
        // An operator that is busy, such as flatMap, passes the cancel on later. The acquisition follows in flatMap()
        // because then() could drop the acquired lock when a cancellation races with it.
        return left.settled.asMono().then(time.delayThenLeaveTimerThread(Reprieve.CANCEL_IN_TRANSIT))
                .flatMap(tick -> acquisition);
    }

    private synchronized boolean tryHoldBack(Disconnect left) {
        boolean late = left.cancel != null && left.grace != null && left.grace.get().isNegative()
                && !isUnscopedWorkRunning();
        left.holdsBackCall |= late;
        return late;
    }

    synchronized Disposable track(EnclosingRequest.Work work, boolean awaited) {
        Entry entry = new Entry(work, awaited);
        running.add(entry);
        return entry;
    }

    synchronized EnclosingRequest.@Nullable Work find(EnclosingWork scope) {
        return running.stream().map(entry -> entry.work).filter(work -> work.scope() == scope).findAny().orElse(null);
    }

    /**
     * Returns {@code null} if tracked work may start now. Otherwise the cancel may be on its way to that work on
     * another thread, and the result emits when it has arrived.
     */
    @Nullable Mono<Boolean> cancelInTransit() {
        Disconnect left = disconnect;
        if (left == null) {
            return null;
        }
        cancelIfDue();
        synchronized (this) {
            return left.cancel == null ? left.settled.asMono() : null;
        }
    }

    /** See {@link Reprieve#keepEnclosingLocks}. It applies once to each work. */
    void keepLocksAroundAwaitedWork() {
        List<Entry> fresh;
        synchronized (this) {
            fresh = running.stream().filter(entry -> entry.awaited && entry.nested && !entry.keepsLocks).toList();
            fresh.forEach(entry -> entry.keepsLocks = true);
        }
        fresh.forEach(entry -> Reprieve.keepEnclosingLocks(Objects.requireNonNull(entry.work.scope()), Mono.empty()));
    }

    private void untrack(Entry entry) {
        synchronized (this) {
            Disconnect left = disconnect;
            if (!running.remove(entry) || left == null) {
                return;
            }
            if (left.grace == null && entry.awaited && !entry.nested && !isUnscopedWorkRunning()) {
                left.grace = entry.work.time()
                        .startCountdown(Durations.min(GRACE_PERIOD, left.limit.dividedBy(2)));
            }
        }
        cancelIfDue();
    }

    // ---- cancelling ------------------------------------------------------------------------------------------------

    /** Work without a scope does not mark its nested calls, so while it runs, any call of the request may be one. */
    private synchronized boolean isUnscopedWorkRunning() {
        return running.stream().anyMatch(entry -> entry.work.scope() == null);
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
        unfinished.stream().filter(entry -> entry.awaited).map(entry -> entry.work)
                .filter(work -> work.scope() == null || !work.scope().isRunningWithFinishOnCancel())
                .findFirst().ifPresent(work -> LOCK_LOG.warn("The work under the lock {} is cancelled, because its "
                        + "client left {} ms ago. To let such work finish, raise the lock's expiry. To stop it as soon "
                        + "as its client leaves, set stopOnCancel", WireText.shown(work.key()), left.limit.toMillis()));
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

        final long atNanos = System.nanoTime();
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

        final EnclosingRequest.Work work;
        final boolean awaited;
        final boolean nested;
        boolean keepsLocks;

        Entry(EnclosingRequest.Work work, boolean awaited) {
            this.work = work;
            this.awaited = awaited;
            this.nested = work.scope() != null && work.scope().isNested();
        }

        @Override
        public void dispose() {
            untrack(this);
        }
    }
}
