package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.lease.Lease;
import io.redislock.reactor.internal.holding.Releases.Outcome;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.work.Evictable;
import io.redislock.reactor.internal.work.WorkEnd;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicIntegerFieldUpdater;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * The release of a lock by its holder. It happens once, and all who release the lock get its outcome:
 * <pre>
 *   begun ---- the work has ended, a caller waits ---- handed on ------- confirmed later, by the {@link SharedLease}
 *         ---- otherwise ----------------------------- key released ---- answered by the server, see {@link Releases}
 * </pre>
 */
public final class HolderRelease {

    private static final Duration HAND_OFF_PATIENCE = Duration.ofMillis(500);
    private static final AtomicIntegerFieldUpdater<HolderRelease> BEGUN =
            AtomicIntegerFieldUpdater.newUpdater(HolderRelease.class, "begun");

    private final HeldLease held;
    private final Leases leases;
    private final Sinks.One<Outcome> outcome = Sinks.unsafe().one(); // there is one outcome
    private volatile int begun;
    private ContextView context = Context.empty();
    /** Until there is an outcome, or a release of the key, which closing awaits too. */
    private Closing.@Nullable Pending pending;
    private volatile @Nullable LockLoss foundLoss;

    HolderRelease(HeldLease held) {
        this.held = held;
        this.leases = held.leases();
    }

    public HeldLease held() {
        return held;
    }

    Context context() {
        return Context.of(context);
    }

    Mono<Outcome> outcome() {
        return outcome.asMono();
    }

    /** The loss that only the release has found; {@code null} if there is none. */
    @Nullable LockLoss foundLoss() {
        return foundLoss;
    }

    /** Releases the lock, if that has not begun yet. */
    void begin(ContextView caller) {
        if (!BEGUN.compareAndSet(this, 0, 1)) {
            return;
        }
        pending = leases.closing.delayClose();
        context = caller;
        Steps.run(held::end);
        WorkEnd work = WorkEnd.before(caller);
        if (work == null || held.sharing().isShared() || !leases.events.isAwaited(held.owned().key().onTheWire())
                || !new HandOff().plan(work)) {
            releaseKey();
        }
    }

    /**
     * Hands the lease on once the event loop has finished its present task, in which a {@code doFinally} of the work
     * may still run. That task may block, so after a while the key is released instead.
     */
    private final class HandOff extends Deadline {

        private final AtomicBoolean decided = new AtomicBoolean();

        boolean plan(WorkEnd work) {
            if (!leases.store.afterwards(held.owned().key(), work == WorkEnd.ON_ALL_THREADS, this::handOn)) {
                return false;
            }
            leases.deadlines.set(this, HAND_OFF_PATIENCE);
            if (decided.get()) {
                unset(); // the loop was faster
            }
            return true;
        }

        private void handOn() {
            if (decided.compareAndSet(false, true)) {
                unset();
                leases.events.handOn(HolderRelease.this);
            }
        }

        @Override
        protected void due() {
            if (decided.compareAndSet(false, true)) {
                releaseKey();
            }
        }
    }

    /**
     * The lease as that of the next holder; {@code null} when that would differ from a lease of its own: when the key
     * may change without the next holder, or when another than this holder may use its owner value.
     */
    public @Nullable HeldLease handOnTo(LockOptions next) {
        OwnedKey owned = held.owned();
        Lease lease = held.lease();
        SharedLease earlier = held.shared();
        SharedLease shared = earlier == null ? new SharedLease(leases.store, leases.events, owned) : earlier;
        boolean alike = !owned.options().isFenced() && HeldLease.serves(owned.options(), next)
                && next.commandTimeout().equals(owned.options().commandTimeout())
                && shared.mayBeHandedOn(lease.validity().remaining(leases.clock))
                && lease.loss().isEmpty() && lease.isBeforeDeadline() && held.time().leaveFor().toMillis() <= 0;
        boolean evictable = Evictable.isMarked(held.context()); // its eviction would hit the next holder
        if (!alike || evictable || held.isWithheld() || held.isRevoked() || !held.detachFromKey()) {
            return null;
        }
        return new HeldLease(leases, new OwnedKey(owned.key(), owned.value(), next, false), lease.validity(),
                held.fencingToken(), shared);
    }

    /** The lock was handed on to the holder of this lease, which confirms the release. */
    public void handedOnTo(HeldLease next) {
        leases.signals.listener().released(held.options().name(), held.key(), held.heldFor());
        Objects.requireNonNull(next.shared(), "handed on").confirm(this);
    }

    /** An ownership check, or the last holder's release, has decided the outcome for a lock that was handed on. */
    void confirmed(Outcome proven) {
        conclude(proven);
        if (foundLoss != null) {
            held.logLoss(foundLoss, held.heldFor()); // the listener was told of the release, and each lock has one end
        }
        signal(proven, () -> { });
        Objects.requireNonNull(pending, "begun").done();
    }

    /** Releases the key on the server. */
    public void releaseKey() {
        SharedLease shared = held.shared();
        if (shared != null) {
            shared.ending();
        }
        Extensions extensions = held.startedExtensions();
        Duration keyLife = extensions == null ? held.options().expiry() : extensions.keyMayLiveFor();
        Releases.Release release =
                leases.releases.awaited(held.owned(), keyLife, held.time().leaveFor(), context, this::answered);
        Objects.requireNonNull(pending, "begun").done();
        if (extensions == null) {
            send(release);
        } else {
            extensions.stop(() -> send(release));
        }
    }

    /** The attempt of the next waiter follows in the same write: one round trip for both. */
    private void send(Releases.Release release) {
        leases.store.together(held.owned().key(), () -> {
            release.start();
            leases.events.releaseSent(held);
        });
    }

    private void answered(Outcome answer) {
        conclude(answer);
        boolean released = held.lease().loss().isEmpty() && !held.isWithheld() && !held.isRevoked();
        Duration heldFor = held.heldFor();
        if (foundLoss != null && held.sharing().isShared()) {
            leases.events.changed(held.owned().key().onTheWire()); // the others may have lost it as well
        }
        signal(answer, () -> {
            if (foundLoss != null) {
                held.reportLoss(foundLoss, heldFor);
            } else if (released) {
                leases.signals.listener().released(held.options().name(), held.key(), heldFor);
            }
        });
        SharedLease shared = held.shared();
        if (shared != null) {
            shared.ended(answer);
        }
    }

    /** The listeners know how the lock has ended before its caller does. */
    private void signal(Outcome known, Runnable reportEnd) {
        Runnable signal = () -> {
            if (known == Outcome.UNANSWERED) {
                leases.signals.listener().releaseFailed(held.options().name(), held.key());
            }
            reportEnd.run();
            Steps.run(() -> outcome.tryEmitValue(known));
        };
        if (foundLoss != null || held.lease().loss().isPresent() || held.isRevoked()) {
            // Leases are often lost together. On the event loop, one slow error handler would hold up all the others.
            held.afterLossReport(() -> leases.signals.deliverElsewhere(signal));
        } else {
            leases.signals.deliver(held.owned().key(), signal);
        }
    }

    private void conclude(Outcome known) {
        if (known == Outcome.UNANSWERED) {
            leases.unconfirmed.warn(held.key());
        }
        // After the deadline, an absent key proves no loss.
        foundLoss = held.lease().loss().isEmpty() && held.lease().isBeforeDeadline() ? known.loss() : null;
    }
}
