package io.redislock.reactor.internal.composed;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.Grant;
import io.redislock.reactor.internal.work.WorkEnd;
import io.redislock.reactor.internal.work.WorkScope;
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
 */
public final class Ownership {

    private static final Log LOG = Log.of(RedisLock.class);

    /** @param finishOnCancel that of the call, since a reentrant grant has the options of the lease that it joined */
    private record Owned(Grant grant, RedisLock handle, boolean finishOnCancel) {
    }

    private final Consumer<Mono<?>> giveUp;
    private final List<Owned> owned = new ArrayList<>(1);
    private final List<Disposable> attachments = new ArrayList<>();
    private boolean ended;
    private boolean warned;

    /** @param giveUp does what {@link #refused} says */
    Ownership(Consumer<Mono<?>> giveUp) {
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
        Ownership around = around(job);
        if (around != null) {
            around.giveUp.accept(refusal);
        }
        return refusal;
    }

    /**
     * A call has found this key busy. Warns if that is because of the locks owned here. They are not freed for it,
     * because a retry looks the same as a parallel branch, whose sibling still needs its lock.
     */
    public void warnIfOwn(Object issuer, LockKey wanted) {
        List<Grant> same = snapshot().stream().map(Owned::grant)
                .filter(grant -> grant.issuer() == issuer && grant.lockKey().equals(wanted) && grant.isAcquired())
                .toList();
        boolean excluded = same.stream().anyMatch(grant -> !grant.lockKey().sharing().isShared()
                || !wanted.sharing().isShared() || same.size() == wanted.sharing().limit());
        if (excluded && isFirstWarning()) {
            LOG.warn("A call for the lock {} waits for itself: the same RedisLock.usingWhen has acquired that lock "
                    + "already. If a step after the grant is retried, release the lock before the retry, or move the "
                    + "step into the work", WireText.shown(wanted.name()));
        }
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
                if (each.handle() != emitted) {
                    others.add(each.handle());
                }
            }
        }
        return new OwnedLocks(emitted, others, finishOnCancel, this);
    }

    /** Ends the ownership if this lock is all that it has, as it usually is. The caller must then release the lock. */
    synchronized boolean endIfOnly(RedisLock emitted) {
        if (owned.size() != 1 || owned.get(0).handle() != emitted || !attachments.isEmpty()) {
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
                if (each.handle() != emitted) {
                    others.add(each.handle());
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
