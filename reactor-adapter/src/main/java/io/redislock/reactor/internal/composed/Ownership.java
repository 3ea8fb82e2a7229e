package io.redislock.reactor.internal.composed;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.Sharing;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.Grant;
import io.redislock.reactor.internal.work.WorkEnd;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Signal;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * The locks that one subscription to {@link RedisLock#usingWhen} must release.
 *
 * <p><b>The problem.</b> The user's operators stand between an acquisition and the work, and many of them can drop a
 * value without a trace: {@code retryWhen}, {@code timeout} and {@code publishOn} when a cancel races with it,
 * {@code then}, {@code zip} and {@code next} by design. No subscriber below them can release what it never gets.
 *
 * <p><b>The answer.</b> This object travels up to the engine in the context, and the engine reports each grant to it
 * before it emits the lock. What becomes of the emitted value then no longer matters.
 *
 * <pre>
 *   acquiring: grants are added ---- a lock is emitted: those still held guard the work ---- ended: all are released
 *             \---------------------- empty, failed or cancelled ----------------------------/
 * </pre>
 *
 * <p>A grant can race with either step. One that comes after the work has begun guards nothing, and is released with
 * the others. One that comes after the end is released at once. The monitor decides, and no user code runs under it.
 *
 * <p><b>A lock in its own way.</b> A retry around a grant that was dropped, or whose next step has failed, waits for a
 * lock that is held and renewed here, and an endless retry would keep the key from all processes. The lock cannot
 * simply be freed: a retry looks the same as a parallel branch, whose sibling still needs it. So the first acquisition
 * that finds it in the way only warns. If a new one finds it there a whole expiry later, when a leaked lock would have
 * run out, the call gives up. No timer decides this, because a single probe or a branch that waits may be right.
 */
public final class Ownership {

    private static final Log LOG = Log.of(RedisLock.class);

    private static final String REMEDIES = "If a step after the acquisition can fail, retry outside "
            + "RedisLock.usingWhen, on that step's error alone. Limit the wait with waitAtMost instead of timeout(), "
            + "which can drop a lock";

    private static final class Owned {

        final Grant grant;
        final RedisLock handle;
        /** That of the call, since a reentrant grant has the options of the lease that it joined. */
        final boolean finishOnCancel;
        /** When an acquisition first found it in its way. Guarded by the ownership's monitor. */
        @Nullable Long inTheWayNanos;

        Owned(Grant grant, RedisLock handle, boolean finishOnCancel) {
            this.grant = grant;
            this.handle = handle;
            this.finishOnCancel = finishOnCancel;
        }
    }

    private final ContextView outside;
    private final Consumer<Mono<?>> giveUp;
    private final List<Owned> owned = new ArrayList<>(1);
    private final List<Disposable> attachments = new ArrayList<>();
    private boolean ended;
    private boolean warned;

    /**
     * @param outside the context of the call's subscriber
     * @param giveUp unless the work has begun, stops the acquisition, releases all locks, and ends as its argument does
     */
    Ownership(ContextView outside, Consumer<Mono<?>> giveUp) {
        this.outside = outside;
        this.giveUp = giveUp;
    }

    /** The owner of the lock that is acquired with this context; {@code null} if its subscriber is the owner. */
    public static @Nullable Ownership of(ContextView context) {
        Ownership around = around(context);
        return around != null && CallContext.of(context).owned() ? around : null;
    }

    /** As {@link #of}, but also from inside a scoped call or a flight, whose locks it does not own. */
    public static @Nullable Ownership around(ContextView context) {
        return context.getOrDefault(Ownership.class, null);
    }

    Context in(Context acquiring) {
        return CallContext.asOwned(acquiring).put(Ownership.class, this);
    }

    /** Returns false after the end. The caller must then release the lock. */
    public synchronized boolean add(Grant grant, RedisLock handle, boolean finishOnCancel) {
        if (ended) {
            return false;
        }
        owned.removeIf(each -> each.grant.isReleasedByHolder()); // or endless retries would fill the list
        return owned.add(new Owned(grant, handle, finishOnCancel));
    }

    /** Disposes of something after the release. For a decorator, whose own handle may be dropped unreleased. */
    public void attach(Disposable attachment) {
        synchronized (this) {
            if (!ended) {
                attachments.removeIf(Disposable::isDisposed);
                attachments.add(attachment);
                return;
            }
        }
        attachment.dispose();
    }

    /**
     * A drain has refused a leader's job, whose error comes only after that drain. So each acquisition around the job
     * stops, releases the locks that the drain would wait for, and then ends as the refusal does, which is returned.
     */
    public static <T> Mono<T> refused(ContextView job, Mono<T> refusal) {
        for (Ownership each = around(job); each != null; each = around(each.outside)) {
            each.giveUp.accept(refusal);
        }
        return refusal;
    }

    /**
     * An acquisition has found this key busy, perhaps because of a lock that is owned here or further out.
     *
     * @param isNew false if the same acquisition has found it busy before, and has waited since
     */
    public void foundBusy(Object issuer, LockKey wanted, boolean isNew, long nowNanos) {
        for (Ownership each = this; each != null; each = around(each.outside)) {
            Owned blocking = each.inTheWayOf(issuer, wanted);
            if (blocking != null) {
                each.waitsForItself(blocking, WireText.shown(wanted.name()), isNew, nowNanos);
            }
        }
    }

    /**
     * A read lock is in the way of another, because that can only be waiting for a writer, which waits for the first.
     * A permit is not while other holders have some: the call may want several, and those may be released.
     */
    private @Nullable Owned inTheWayOf(Object issuer, LockKey wanted) {
        List<Owned> same = snapshot().stream().filter(each -> each.grant.issuer() == issuer
                && each.grant.lockKey().equals(wanted) && each.grant.isAcquired()).toList();
        Sharing sharing = wanted.sharing();
        boolean othersHavePermits = sharing.kind() == Sharing.Kind.PERMITS && same.size() != sharing.limit()
                && same.stream().allMatch(each -> each.grant.lockKey().sharing().kind() == Sharing.Kind.PERMITS);
        return same.isEmpty() || othersHavePermits ? null : same.get(0);
    }

    private void waitsForItself(Owned blocking, String key, boolean isNew, long nowNanos) {
        Duration inTheWay = timeInTheWay(blocking, nowNanos);
        if (isNew && inTheWay.compareTo(blocking.grant.options().expiry()) >= 0) {
            giveUp.accept(Mono.error(() -> new IllegalStateException("RedisLock.usingWhen has given up and released "
                    + "its locks: for " + inTheWay.toMillis() + " ms, its first argument has kept asking for the lock "
                    + key + ", which it had acquired already. " + REMEDIES)));
        } else if (isFirstWarning()) {
            LOG.warn("A call for the lock {} waits for itself: the same RedisLock.usingWhen has acquired that lock "
                    + "already. " + REMEDIES, key);
        }
    }

    private synchronized Duration timeInTheWay(Owned blocking, long nowNanos) {
        if (blocking.inTheWayNanos == null) {
            blocking.inTheWayNanos = nowNanos;
        }
        return Duration.ofNanos(nowNanos - blocking.inTheWayNanos);
    }

    private synchronized boolean isFirstWarning() {
        boolean first = !warned;
        warned = true;
        return first;
    }

    private synchronized List<Owned> snapshot() {
        return List.copyOf(owned);
    }

    /** Gives the work the locks that the user has not released, and returns them as its guard. */
    synchronized OwnedLocks guard(RedisLock emitted, WorkScope work) {
        List<RedisLock> others = new ArrayList<>();
        boolean finishOnCancel = false;
        for (Owned each : owned) {
            if (!each.grant.isReleasedByHolder()) {
                work.add(each.grant, null);
                finishOnCancel |= each.finishOnCancel;
                if (each.handle != emitted) {
                    others.add(each.handle);
                }
            }
        }
        return new OwnedLocks(emitted, others, finishOnCancel, this);
    }

    /** Ends the ownership if this lock is all that it has, as it usually is. The caller must then release the lock. */
    synchronized boolean endIfOnly(RedisLock emitted) {
        if (owned.size() != 1 || owned.get(0).handle != emitted || !attachments.isEmpty()) {
            return false;
        }
        ended = true;
        owned.clear();
        return true;
    }

    /**
     * Ends the ownership, and returns the release of all its locks, which must be subscribed to and not cancelled.
     *
     * @param emitted is released first, because a decorator's handle may have something to do while its lock is held.
     *     The others wait only if that defers the release: a lease that ran out meanwhile would count as lost.
     */
    Mono<Boolean> end(@Nullable RedisLock emitted) {
        List<RedisLock> others = new ArrayList<>();
        List<Grant> held = new ArrayList<>(1);
        List<Disposable> attached;
        synchronized (this) {
            ended = true;
            for (Owned each : owned) {
                if (!each.grant.isReleasedByHolder()) {
                    held.add(each.grant);
                }
                if (each.handle != emitted) {
                    others.add(each.handle);
                }
            }
            attached = attachments.isEmpty() ? List.of() : List.copyOf(attachments);
            owned.clear();
            attachments.clear();
        }
        Mono<Boolean> first = emitted == null ? Mono.just(true) : Mono.defer(emitted::release);
        if (others.isEmpty() && attached.isEmpty()) {
            return first;
        }
        // These may be released on whichever thread the first release ends, so they cannot be handed off.
        Mono<Boolean> rest = CompositeLock.onAll(others, RedisLock::release)
                .contextWrite(context -> context.delete(WorkEnd.class));
        Mono<Signal<Boolean>> outcome = first.materialize().cache();
        Mono<Boolean> following =
                Mono.defer(() -> held.stream().anyMatch(Grant::isReleasedByHolder) ? rest : outcome.then(rest));
        return Mono.zip(outcome, following, (ofFirst, ofRest) -> ofFirst)
                .doOnTerminate(() -> attached.forEach(Disposable::dispose))
                .dematerialize();
    }
}
